//! Times `lab status` on one thread, for a class whose 20 submissions all differ and all pass. A pass costs most.
//! Also times the 50th command of a shell session in which most commands change an object.

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

const STUDENTS: u32 = 20;
const SESSION: &str = include_str!("session.txt");
const SOLUTION: &str = include_str!("../src/lab/builtin/pre-stop/solution/web.yaml");

fn rollproof(dir: &Path, arguments: &[&str]) -> io::Result<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rollproof"));
    let output = command.args(arguments).current_dir(dir).env("RAYON_NUM_THREADS", "1").output()?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The seconds that the shell takes for the last command of [`SESSION`].
#[expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn time_session() -> io::Result<f64> {
    let lab = tempfile::tempdir()?;
    rollproof(lab.path(), &["lab", "start", "13", "."])?;
    let (reader, writer) = io::pipe()?;
    let mut shell = Command::new(env!("CARGO_BIN_EXE_rollproof"))
        .arg("shell")
        .current_dir(lab.path())
        .stdin(Stdio::piped())
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let mut stdin = shell.stdin.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let lines = BufReader::new(reader).lines().map_while(Result::ok);
    let mut answers = lines.filter(|line| line.starts_with("[time ") || line.starts_with("error: "));
    answers.next();
    let mut seconds = 0.0;
    for command in SESSION.lines() {
        let start = Instant::now();
        writeln!(stdin, "{command}")?;
        let answer = answers.next().unwrap_or_default();
        seconds = start.elapsed().as_secs_f64();
        if !answer.starts_with('[') {
            return Err(io::Error::other(format!("`{command}` failed: {answer}")));
        }
    }
    drop(stdin);
    shell.wait()?;
    Ok(seconds)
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
    println!("command {} of a session: {:.3} s", SESSION.lines().count(), time_session()?);
    Ok(())
}
