//! What answers cost at the size of real clusters: proofs with one fault, the first refutation, an app of 10,000 pods.
//!
//! `cargo bench --bench proofs` times the command as a whole. Behind `--`, a part of a row's name picks that row, and
//! `--against PROGRAM` runs another build by turns with this one.

use std::fmt::Write;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;
use rollproof::scenario::shipped;

/// One row: its name, the command, and its plan.
type Row = (&'static str, &'static str, fn() -> String);

const ROWS: [Row; 8] = [
    ("book-ch18, one fault", "prove", book),
    ("book-ch18, pairs of core", "prove --faults 2 --kinds core --laws completion", book),
    ("10 nodes, 12 apps, one fault", "prove", || managed(10, 12, 6)),
    ("30 nodes, 40 apps, first refutation", "prove --fail-fast", || managed(30, 40, 11)),
    ("30 nodes, 40 apps, one fault", "prove", || managed(30, 40, 11)),
    ("100 nodes, 150 apps, one fault", "prove", || managed(100, 150, 22)),
    ("one app of 10,000 pods, one at a time", "run", || crowd(10_000, "1")),
    ("one app of 100,000 pods, 1 % at a time", "run", || crowd(100_000, "\"1%\"")),
];

#[derive(Parser)]
struct Asked {
    /// Parts of the names of rows; all rows without any.
    rows: Vec<String>,
    /// Another build of the program, to be run by turns with this one.
    #[arg(long)]
    against: Option<PathBuf>,
    /// Runs of each, of which the median is told.
    #[arg(long, default_value_t = 1)]
    runs: usize,
    /// Seconds after which a run is given up.
    #[arg(long, default_value_t = 900)]
    limit: u64,
    /// What cargo passes.
    #[arg(long, hide = true)]
    bench: bool,
}

#[expect(clippy::print_stdout, reason = "a bench tells its figures")]
fn main() -> io::Result<()> {
    let asked = Asked::parse();
    let programs: Vec<PathBuf> = [env!("CARGO_BIN_EXE_rollproof").into()].into_iter().chain(asked.against).collect();
    let wanted = |row: &&Row| asked.rows.is_empty() || asked.rows.iter().any(|part| row.0.contains(part.as_str()));
    for (name, words, plan) in ROWS.iter().filter(wanted) {
        let mut times = vec![Vec::new(); programs.len()];
        for _ in 0..asked.runs {
            for (program, times) in programs.iter().zip(&mut times) {
                times.push(timed(program, words, &plan(), Duration::from_secs(asked.limit))?);
            }
        }
        let told = match times.into_iter().map(median).collect::<Vec<_>>()[..] {
            [Some(own)] => format!("{own:>7.2} s"),
            [Some(own), Some(other)] => format!("{own:>7.2} s against {other:.2} s: {:.2}", own / other),
            [Some(own), None] => format!("{own:>7.2} s against no verdict"),
            _ => "no verdict".to_owned(),
        };
        println!("{name:<40} {told}");
    }
    Ok(())
}

/// Seconds until the verdict; nothing where the program gives none, or not in time.
#[expect(clippy::disallowed_methods, reason = "a bench takes the time")]
fn timed(program: &Path, words: &str, plan: &str, limit: Duration) -> io::Result<Option<f64>> {
    let home = tempfile::tempdir()?;
    let file = home.path().join("plan.toml");
    std::fs::write(&file, plan)?;
    let mut command = Command::new(program);
    command.args(words.split(' ')).arg(file).arg("--out").arg(home.path()).stdout(Stdio::null()).stderr(Stdio::null());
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

fn book() -> String {
    shipped::find("book-ch18").expect("it is shipped").text.to_owned()
}

/// A managed cluster whose apps have 2 to so many replicas, a budget and a preStop each, and users.
fn managed(nodes: u32, apps: u32, replicas: u32) -> String {
    let mut text = format!(
        "schema = 1\nname = \"n{nodes}\"\n[cluster]\nversion = {{ from = \"1.33.4\", to = \"1.34.2\" }}\n\
         [[node_pool]]\nname = \"workers\"\ncount = {nodes}\ncpu = 4000\nmemory = 16000\nzones = 3\n{CLIENTS}"
    );
    for app in 0..apps {
        let many = 2 + app % (replicas - 1);
        let _ = write!(text, "[app.app-{app}]\nreplicas = {many}\ncpu = 200\nmemory = 256\n{APP}rps = 20 }}\n");
    }
    text + "[strategy]\nname = \"eks-managed\"\n"
}

const CLIENTS: &str =
    "[[node_pool]]\nname = \"clients\"\ncount = 1\nupgrade = false\nruns_apps = false\nin_load_balancer = false\n";

const APP: &str = "readiness = { period = \"5s\" }\npre_stop = \"10s\"\ngrace = \"60s\"\non_sigterm = \"drain\"\n\
                   pdb = { max_unavailable = 1 }\ntraffic.users = { from = \"pool:clients\", ";

/// One app on machines of a hundred pods each, all drained.
fn crowd(pods: u32, budget: &str) -> String {
    let app = APP.replace("max_unavailable = 1", &format!("max_unavailable = {budget}"));
    format!(
        "schema = 1\nname = \"crowd\"\n[cluster]\nversion = {{ from = \"1.33.4\", to = \"1.34.2\" }}\n\
         [[node_pool]]\nname = \"workers\"\ncount = {}\ncpu = 64000\nmemory = 256000\nmax_pods = 250\nzones = 3\n{CLIENTS}\
         [app.web]\nreplicas = {pods}\ncpu = 100\nmemory = 100\n{app}rps = 100 }}\n\
         [strategy]\nname = \"kubeadm\"\n[limits]\nhorizon = \"60d\"\nevents = 1000000000\n",
        pods / 100
    )
}
