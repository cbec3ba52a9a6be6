//! What the tables time.

use crate::generator::Shape;

/// A command. It runs in the directory that [`Shape::write`] has filled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Job {
    /// Separated by spaces. `FOLDER/**/NAME` stands for the file of that name below the folder.
    pub arguments: &'static str,
    /// The exit codes that the cluster should cause.
    pub exits: &'static [i32],
    /// The folder that the command writes. It is removed before each run.
    pub output: Option<&'static str>,
    /// The command whose output this one reads.
    pub input: Option<&'static Job>,
}

#[derive(Clone, Copy)]
pub enum Work {
    Flawed(Job),
    Sound(Job),
    /// `Scenario::search` on the flawed cluster.
    Library,
    /// The playground's first verdict on the flawed cluster.
    Playground,
}

const SUCCESS: &[i32] = &[0];
const REFUTED: &[i32] = &[1];
/// An open assumption makes a result undecided.
const NOT_REFUTED: &[i32] = &[0, 3];
const ANY_VERDICT: &[i32] = &[0, 1, 3];

const fn job(arguments: &'static str, exits: &'static [i32]) -> Job {
    Job { arguments, exits, output: None, input: None }
}

impl Job {
    const fn writes(self, folder: &'static str) -> Job {
        Job { output: Some(folder), ..self }
    }

    const fn after(self, input: &'static Job) -> Job {
        Job { input: Some(input), ..self }
    }
}

pub const ONE_RUN: Job = job("run cluster --jobs 1 --seed 1 --no-out", ANY_VERDICT);
/// An upgrade that is blocked ends early, so its time would say nothing about growth.
pub const ONE_SOUND_RUN: Job = Job { exits: NOT_REFUTED, ..ONE_RUN };
const RUN: Job = job("run cluster --jobs 1 --out run", REFUTED).writes("run");
const BASELINE: Job = job("run cluster --jobs 1 --no-out --baseline base.json --update-baseline", ANY_VERDICT);
const GATE: Job = job("run cluster --jobs 1 --no-out --baseline base.json", NOT_REFUTED).after(&BASELINE);
const ADVISE: Job = job("advise cluster --jobs 1 --patch fixes", ANY_VERDICT).writes("fixes");
const COMPARE: Job =
    job("compare cluster --jobs 1 --strategies eks-managed,eksctl,karpenter-drift --out ranks", ANY_VERDICT)
        .writes("ranks");
const PROOF: Job = job("prove cluster --jobs 1 --accept assumed --out proof", ANY_VERDICT).writes("proof");
/// One fault refutes even the sound cluster.
const PROOF_THAT_HOLDS: Job =
    job("prove cluster --jobs 1 --accept assumed --faults 0 --bound 0.01 --out holds", SUCCESS).writes("holds");
/// The effort is far below the default, so that a large cluster finishes.
const RARE: Job = job(
    "rare cluster --jobs 1 --of ready:app-1 --effort 20 --replicates 4 \
     --set fault=[{kind='node-power-off',target='general-1',every='30d',lasting='10m'}]",
    ANY_VERDICT,
);

pub const COMMANDS: [(&str, Work); 19] = [
    ("check", Work::Flawed(job("check cluster", ANY_VERDICT))),
    ("import", Work::Flawed(job("import cluster", SUCCESS))),
    ("run --seed 1", Work::Flawed(ONE_RUN)),
    ("run", Work::Flawed(RUN)),
    ("run, sound", Work::Sound(Job { exits: NOT_REFUTED, ..RUN })),
    ("run --runbook", Work::Flawed(job("run cluster --jobs 1 --no-out --runbook reboot.sh", REFUTED))),
    ("explain", Work::Flawed(job("explain run/**/result.json", SUCCESS).after(&RUN))),
    ("run --baseline", Work::Flawed(GATE)),
    ("advise --patch", Work::Flawed(ADVISE)),
    ("compare, 3 strategies", Work::Flawed(COMPARE)),
    ("prove", Work::Flawed(Job { exits: REFUTED, ..PROOF })),
    ("prove --fail-fast", Work::Flawed(job("prove cluster --jobs 1 --fail-fast --out fast", REFUTED).writes("fast"))),
    ("prove, sound", Work::Sound(PROOF)),
    ("prove that holds", Work::Sound(PROOF_THAT_HOLDS)),
    ("verify, sound", Work::Sound(job("verify proof/**/certificate.json --jobs 1", SUCCESS).after(&PROOF))),
    ("rare, sound", Work::Sound(RARE)),
    ("shell, 100 commands", Work::Sound(job("shell cluster", SUCCESS))),
    ("library search", Work::Library),
    ("playground, wall clock", Work::Playground),
];

/// By how much a row of [`growths`] multiplies its dimension.
const GROWTH: u32 = 10;

/// Pairs of clusters that differ in one dimension.
pub fn growths(base: Shape) -> [(&'static str, [Shape; 2]); 7] {
    let stores = Shape { has_only_stores: true, ..base };
    [
        ("no volumes, or all", [Shape { volume_period: None, ..stores }, stores]),
        ("10 x volumes", [Shape { volume_period: Some(GROWTH), ..stores }, stores]),
        ("10 x pools", [base, Shape { pools: base.pools * GROWTH, ..base }]),
        ("10 x zones", [base, Shape { zones: base.zones * GROWTH, ..base }]),
        ("10 x PDBs", [Shape { pdb_period: GROWTH, ..base }, base]),
        ("10 x Services", [base, Shape { services: GROWTH, ..base }]),
        ("10 x anti-affinity", [base, Shape { terms: GROWTH, ..base }]),
    ]
}
