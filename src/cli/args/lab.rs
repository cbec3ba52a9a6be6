//! Arguments of `rollproof lab`.

use std::path::PathBuf;

use clap::Subcommand;

use super::examples;

/// Command-line arguments of `rollproof lab`.
#[derive(Debug, clap::Args)]
pub(crate) struct LabArgs {
    /// `None` lists the labs.
    #[command(subcommand)]
    pub(crate) action: Option<LabAction>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LabAction {
    /// Create a lab's files in a directory and print the instructions
    #[command(after_help = examples::LAB_START_HELP_EXAMPLES)]
    Start(LabStartSubcommandArgs),
    /// Check your solution: exits 0 if it passes, 1 if it fails, 2 if a file is invalid
    #[command(after_help = examples::LAB_CHECK_HELP_EXAMPLES)]
    Check {
        /// Directory created by `rollproof lab start`
        #[arg(default_value = ".")]
        dir: PathBuf,

        /// Grade the directory as this lab, whatever its files claim: a number or the path of a lab folder
        #[arg(long)]
        lab: Option<PathBuf>,
    },
    /// Check your solution whenever you save one of its files, until you press Ctrl-C
    #[command(after_help = examples::LAB_WATCH_HELP_EXAMPLES)]
    Watch {
        /// Directory created by `rollproof lab start`
        #[arg(default_value = ".")]
        dir: PathBuf,

        /// Path of the teacher's lab folder, if it has moved since the lab was started
        #[arg(long)]
        lab: Option<PathBuf>,
    },
    /// Show the next hint for a lab
    #[command(after_help = examples::LAB_HINT_HELP_EXAMPLES)]
    Hint {
        /// Directory created by `rollproof lab start`
        #[arg(default_value = ".")]
        dir: PathBuf,

        /// Path of the teacher's lab folder, if it has moved since the lab was started
        #[arg(long)]
        lab: Option<PathBuf>,
    },
    /// Check every lab under a directory and report each student's progress
    #[command(after_help = examples::LAB_STATUS_HELP_EXAMPLES)]
    Status {
        /// Directory of one lab, of one student's labs, or of a whole class
        #[arg(default_value = ".")]
        dir: PathBuf,

        /// Also grade a teacher's labs: the path of a lab folder, or of a folder of them; can be repeated
        #[arg(long, value_name = "PATH")]
        lab: Vec<PathBuf>,

        /// Print the progress table as CSV
        #[arg(long)]
        csv: bool,
    },
    /// Test and explain the reference solutions and hints (for teachers)
    #[command(after_help = examples::LAB_ANSWERS_HELP_EXAMPLES)]
    Answers {
        /// Lab number, range such as 1-7, or path of a lab folder [default: all built-in labs]
        lab: Option<PathBuf>,
    },
    /// Write a built-in lab's folder, to adapt it for your own class
    #[command(after_help = examples::LAB_EXPORT_HELP_EXAMPLES)]
    Export {
        /// Lab number, as listed by `rollproof lab`
        number: usize,
        /// Folder to create
        dir: PathBuf,
    },
}

/// Command-line arguments of `rollproof lab start`.
#[derive(Debug, clap::Args)]
pub(crate) struct LabStartSubcommandArgs {
    /// Lab number as listed by `rollproof lab`, range such as 1-7, or path of a lab folder or of a folder of them
    #[arg(required_unless_present = "all")]
    pub(crate) lab: Option<PathBuf>,

    /// Directory to create the lab's files in, or one for each student. Several labs get a subdirectory each
    #[arg(value_name = "DIR", required_unless_present = "all")]
    pub(crate) dirs: Vec<PathBuf>,

    /// Start all built-in labs in each of these directories [default: the current directory]
    #[arg(long, value_name = "DIR", num_args = 0.., conflicts_with_all = ["lab", "dirs"])]
    pub(crate) all: Option<Vec<PathBuf>>,
}
