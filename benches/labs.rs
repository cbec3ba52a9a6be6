//! Times `lab status` on one thread, for a class whose 20 submissions all differ and all pass. A pass costs most.

use std::io;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

const STUDENTS: u32 = 20;
const SOLUTION: &str = include_str!("../src/lab/builtin/pre-stop/solution/web.yaml");

fn rollproof(dir: &Path, arguments: &[&str]) -> io::Result<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    let output = command.args(arguments).current_dir(dir).env("RAYON_NUM_THREADS", "1").output()?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

#[expect(clippy::print_stdout, reason = "a benchmark prints its results")]
#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn main() -> io::Result<()> {
    let class = tempfile::tempdir()?;
    for student in 0..STUDENTS {
        let dir = format!("student-{student}/lab");
        rollproof(class.path(), &["lab", "start", "10", &dir])?;
        let solution = SOLUTION.replace("\"10\"", &format!("\"{}\"", 10 + student));
        std::fs::write(class.path().join(dir).join("web.yaml"), solution)?;
    }
    let start = Instant::now();
    let sheet = rollproof(class.path(), &["lab", "status", ".", "--csv"])?;
    let seconds = start.elapsed().as_secs_f64();
    println!("grade {STUDENTS} submissions, {} of which pass: {seconds:.2} s", sheet.matches(",passed,").count());
    Ok(())
}
