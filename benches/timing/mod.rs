//! Times whole `rollproof` processes.
//!
//! After `--`, a substring of a benchmark's name selects that benchmark, and `--against PROGRAM` alternates with
//! another build.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;

/// A benchmark's name, its command-line arguments, and a function that generates its input.
pub type Row = (&'static str, &'static str, fn() -> String);

#[derive(Parser)]
struct BenchmarkOptions {
    /// Run only the benchmarks whose names contain one of these substrings. The default is all benchmarks.
    rows: Vec<String>,
    /// Another `rollproof` executable to compare with. Runs alternate between the two executables.
    #[arg(long)]
    against: Option<PathBuf>,
    /// The number of runs per benchmark. The median time is reported.
    #[arg(long, default_value_t = 1)]
    runs: usize,
    /// Seconds after which a run is abandoned.
    #[arg(long, default_value_t = 900)]
    limit: u64,
    /// Accepts the `--bench` flag that `cargo bench` passes.
    #[arg(long, hide = true)]
    bench: bool,
}

/// Times the selected benchmarks. Each one's input is written to a file called `file_name`.
#[expect(clippy::print_stdout, reason = "a benchmark prints its results")]
pub fn run(rows: &[Row], file_name: &str) -> io::Result<()> {
    let options = BenchmarkOptions::parse();
    let programs: Vec<PathBuf> = [env!("CARGO_BIN_EXE_rollproof").into()].into_iter().chain(options.against).collect();
    let selected =
        |row: &&Row| options.rows.is_empty() || options.rows.iter().any(|part| row.0.contains(part.as_str()));
    for (name, arguments, input) in rows.iter().filter(selected) {
        let mut times = vec![Vec::new(); programs.len()];
        for _ in 0..options.runs {
            for (program, times) in programs.iter().zip(&mut times) {
                let directory = tempfile::tempdir()?;
                std::fs::write(directory.path().join(file_name), input())?;
                let mut command = Command::new(Path::new(program).canonicalize()?);
                command.args(arguments.split(' ')).arg(file_name).current_dir(directory.path());
                times.push(time_command(command, Duration::from_secs(options.limit))?);
            }
        }
        let result = match times.into_iter().map(median).collect::<Vec<_>>()[..] {
            [Some(own)] => format!("{own:>7.2} s"),
            [Some(own), Some(other)] => format!("{own:>7.2} s against {other:.2} s: {:.2}", own / other),
            [Some(own), None] => format!("{own:>7.2} s against no verdict"),
            _ => "no verdict".to_owned(),
        };
        println!("{name:<40} {result}");
    }
    Ok(())
}

/// Returns the wall-clock time of the command, or `None` if it fails or exceeds `limit`.
#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn time_command(mut command: Command, limit: Duration) -> io::Result<Option<f64>> {
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let (start, mut child) = (Instant::now(), command.spawn()?);
    while start.elapsed() < limit {
        if let Some(status) = child.try_wait()? {
            return Ok(matches!(status.code(), Some(0 | 1)).then(|| start.elapsed().as_secs_f64()));
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    child.kill()?;
    child.wait().map(|_| None)
}

fn median(times: Vec<Option<f64>>) -> Option<f64> {
    let mut times: Vec<f64> = times.into_iter().collect::<Option<_>>()?;
    times.sort_by(f64::total_cmp);
    times.get(times.len() / 2).copied()
}
