//! Times every command, the library and the playground on generated clusters, and prints Markdown tables.
//!
//! Run `cargo bench --bench clusters -- --help` for the options.

mod generator;
mod rows;
mod timing;
mod workload;

use std::error::Error;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Parser;
use rollproof::{ImportOptions, Scenario};

use generator::Shape;
use rows::{Job, Work};
use timing::{Ending, Site, Usage};

#[derive(Parser)]
struct Options {
    /// Time only the rows whose names contain one of these texts. A final `$` matches the end of a name.
    rows: Vec<String>,
    /// The clusters, as NODES/WORKLOADS. The second table uses the last.
    #[arg(long, value_delimiter = ',', default_value = "5/8,30/60,300/600", value_parser = parse_size)]
    sizes: Vec<Shape>,
    /// The `rollproof` executable to time. The library is always that of this build.
    #[arg(long, default_value = env!("CARGO_BIN_EXE_rollproof"), hide_default_value = true)]
    program: PathBuf,
    /// Another `rollproof` executable to compare with. Runs alternate between the two.
    #[arg(long)]
    against: Option<PathBuf>,
    /// The folder in which `.ci/playground` has built the page, such as target/playground.
    #[arg(long)]
    playground: Option<PathBuf>,
    /// The number of runs for each cell. The median is reported.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Seconds after which a run is abandoned.
    #[arg(long, default_value_t = 900)]
    limit: u64,
    /// Write the flawed and the sound clusters to this folder, and time nothing.
    #[arg(long)]
    write: Option<PathBuf>,
    /// Run this command, and print its usage as JSON.
    #[arg(long, hide = true, num_args = 1.., allow_hyphen_values = true)]
    measure: Vec<OsString>,
    /// Search these manifests with the library.
    #[arg(long, hide = true)]
    search: Option<PathBuf>,
    /// Accepts the flag that `cargo bench` passes.
    #[arg(long, hide = true)]
    bench: bool,
}

fn parse_size(text: &str) -> Result<Shape, Box<dyn Error + Send + Sync>> {
    let (nodes, workloads) = text.split_once('/').ok_or("write NODES/WORKLOADS")?;
    Ok(Shape::sound(nodes.parse()?, workloads.parse()?))
}

fn main() -> Result<(), Box<dyn Error>> {
    let options = Options::parse();
    if let Some((program, arguments)) = options.measure.split_first() {
        let usage = timing::measure(program, arguments, Duration::from_secs(options.limit))?;
        serde_json::to_writer(io::stdout(), &usage)?;
    } else if let Some(manifests) = &options.search {
        Scenario::from_manifests(&[manifests], &ImportOptions::default())?.search()?;
    } else if let Some(folder) = &options.write {
        write_clusters(&options.sizes, folder)?;
    } else {
        let mut bench = Bench { options: &options, sites: Vec::new() };
        bench.print_commands()?;
        bench.print_growths()?;
    }
    Ok(())
}

fn write_clusters(sizes: &[Shape], folder: &Path) -> io::Result<()> {
    for size in sizes {
        for (name, is_sound) in [("flawed", false), ("sound", true)] {
            let directory = folder.join(format!("{name}-{}-{}", size.nodes, size.workloads));
            std::fs::create_dir_all(&directory)?;
            Shape { is_sound, ..*size }.write(&directory)?;
        }
    }
    Ok(())
}

struct Bench<'o> {
    options: &'o Options,
    sites: Vec<Site>,
}

struct Cell {
    own: Usage,
    /// That of `--against`.
    other: Option<Usage>,
}

impl Bench<'_> {
    fn is_selected(&self, name: &str) -> bool {
        let name = format!("{name}$");
        self.options.rows.is_empty() || self.options.rows.iter().any(|part| name.contains(part))
    }

    fn print_commands(&mut self) -> io::Result<()> {
        let mut rows = rows::COMMANDS.to_vec();
        rows.retain(|(name, _)| self.is_selected(name));
        rows.retain(|(_, work)| self.options.playground.is_some() || !matches!(work, Work::Playground));
        if rows.is_empty() {
            return Ok(());
        }
        let sizes = &self.options.sizes;
        let titles = sizes.iter().map(|size| format!("{}/{}", size.nodes, size.workloads));
        self.print_header("Nodes/workloads", titles.collect())?;
        for (name, work) in rows {
            let mut cells = Vec::new();
            for size in sizes {
                cells.push(self.time_work(work, *size)?.text());
            }
            print_row(name, &cells)?;
        }
        Ok(())
    }

    fn print_growths(&mut self) -> io::Result<()> {
        let Some(size) = self.options.sizes.last() else { return Ok(()) };
        let mut rows = rows::growths(*size).to_vec();
        rows.retain(|(name, _)| self.is_selected(name));
        if rows.is_empty() {
            return Ok(());
        }
        let title = format!("One run at {}/{}", size.nodes, size.workloads);
        self.print_header(&title, ["Fewer", "More", "Growth"].map(str::to_owned).into())?;
        for (name, [fewer, more]) in rows {
            let fewer = self.time_job(&rows::ONE_RUN, fewer)?;
            let more = self.time_job(&rows::ONE_SOUND_RUN, more)?;
            print_row(name, &[fewer.text(), more.text(), ratio(more.own, fewer.own)])?;
        }
        Ok(())
    }

    fn print_header(&self, title: &str, columns: Vec<String>) -> io::Result<()> {
        let second = if self.options.against.is_some() { "their ratio to the other program's" } else { "peak MB" };
        writeln!(io::stdout(), "\nCPU seconds / {second}:\n")?;
        print_row(title, &columns)?;
        writeln!(io::stdout(), "|---|{}", "---|".repeat(columns.len()))
    }

    fn time_work(&mut self, work: Work, sound: Shape) -> io::Result<Cell> {
        let flawed = Shape { is_sound: false, ..sound };
        match work {
            Work::Flawed(job) => self.time_job(&job, flawed),
            Work::Sound(job) => self.time_job(&job, sound),
            Work::Library => self.time_alone(flawed, &Site::time_library),
            Work::Playground => {
                let build = self.options.playground.clone().unwrap_or_default().canonicalize()?;
                self.time_alone(flawed, &|site| site.time_playground(&build))
            }
        }
    }

    fn time_job(&mut self, job: &Job, shape: Shape) -> io::Result<Cell> {
        let options = self.options;
        let mut own = Vec::new();
        let mut other = Vec::new();
        for _ in 0..options.runs {
            own.push(self.site(&options.program, shape)?.time(job)?);
            if let Some(program) = &options.against {
                other.push(self.site(program, shape)?.time(job)?);
            }
        }
        Ok(Cell { own: median(own), other: options.against.as_ref().map(|_| median(other)) })
    }

    /// Times work that the other program cannot do.
    fn time_alone(&mut self, shape: Shape, time: &dyn Fn(&Site) -> io::Result<Usage>) -> io::Result<Cell> {
        let options = self.options;
        let site = self.site(&options.program, shape)?;
        let usages = (0..options.runs).map(|_| time(site)).collect::<io::Result<_>>()?;
        let mut own = median(usages);
        own.megabytes.take_if(|_| options.against.is_some());
        Ok(Cell { own, other: None })
    }

    fn site(&mut self, program: &Path, shape: Shape) -> io::Result<&mut Site> {
        let program = program.canonicalize()?;
        let known = self.sites.iter().position(|site| site.program == program && site.shape == shape);
        let index = known.unwrap_or(self.sites.len());
        if known.is_none() {
            self.sites.push(Site::new(&program, shape, self.options.limit)?);
        }
        Ok(&mut self.sites[index])
    }
}

impl Cell {
    fn text(&self) -> String {
        let seconds = rounded(self.own.seconds);
        match self.own.ending {
            Ending::Expected => {}
            Ending::Exit(code) => return format!("{seconds}, exit {code}"),
            Ending::Signal => return "killed".to_owned(),
            Ending::Limit => return format!("over {seconds}"),
            Ending::NoInput => return "no input".to_owned(),
        }
        match (self.other, self.own.megabytes) {
            (Some(other), _) => format!("{seconds} / {}", ratio(self.own, other)),
            (None, Some(megabytes)) => format!("{seconds} / {megabytes}"),
            (None, None) => seconds,
        }
    }
}

/// A bound if one of the two reached the limit.
fn ratio(usage: Usage, base: Usage) -> String {
    let ratio = rounded(usage.seconds / base.seconds);
    let endings = [usage.ending, base.ending];
    if endings == [Ending::Expected, Ending::Expected] {
        ratio
    } else if endings == [Ending::Expected, Ending::Limit] {
        format!("<{ratio}")
    } else if endings == [Ending::Limit, Ending::Expected] {
        format!(">{ratio}")
    } else {
        "none".to_owned()
    }
}

fn rounded(number: f64) -> String {
    let decimals = usize::from(number < 1.0) + usize::from(number < 10.0);
    format!("{number:.decimals$}")
}

/// The first run that did not end as expected, or else the median. There must be a run.
fn median(mut usages: Vec<Usage>) -> Usage {
    usages.sort_by(|one, other| one.seconds.total_cmp(&other.seconds));
    let failed = usages.iter().find(|usage| usage.ending != Ending::Expected);
    *failed.unwrap_or(&usages[usages.len() / 2])
}

fn print_row(name: &str, cells: &[String]) -> io::Result<()> {
    writeln!(io::stdout(), "| {name} | {} |", cells.join(" | "))
}
