//! Executes a runbook in the simulation: one command at a time, and its background jobs beside them.

mod leftovers;
mod repeat;
mod retirement;

use std::sync::Arc;

use super::cluster::WorkloadName;
use super::context::{CommandContext, CommandError, CommandExitResult, RunbookConfig, RunningCommand};
use super::prepared::{self, Prepared};
use super::side_effects::{RunbookCommandSideEffects, WorkloadCommand};
use super::syntax::{Runbook, RunbookStep};
use super::tools::RunbookCommandKind;
use super::tools::filters::Filter;
use super::{KOPS_RELEASE_SETTING_KEY, KOPS_SPEC_SETTING_KEYS, RUNBOOK_FILE_SETTING_KEY, tools};
use crate::base::{Span, Time};
use crate::config::SettingValues;
use crate::strategy::actor::Actor;
use crate::strategy::actor::orders::Orders;
use crate::strategy::actor::turn::{ActorTurn, CommandIds};
use crate::strategy::actor::wait::Wakeups;
use crate::strategy::entry::start::{START, waits_for_start};
use crate::strategy::machinery::parts::CLIENT_GO_RATE;
use crate::strategy::machinery::shell::{COMMAND_TIME_SETTING, CommandStartupDelay};
use crate::strategy::self_hosted::kops::release::KopsReleaseRange;
use crate::strategy::self_hosted::kubeadm::{IMAGE_PULL_TIME_SETTING, PACKAGE_INSTALL_TIME_SETTING};
use crate::world::ids::{NodeId, PoolId};
use crate::world::messages::command::CommandResponse;
use crate::world::messages::fact::{StepPhase, UpgradeUnit};
use crate::world::messages::reported::ReportedState;

/// A simulated operator who executes a runbook (a shell script of upgrade commands), one command at a time.
#[derive(Clone, Debug)]
#[expect(unnameable_types, reason = "only hidden methods of `Actor` return it")]
pub struct RunbookRun {
    runbook: Arc<Runbook>,
    config: Arc<RunbookConfig>,
    command_ids: CommandIds,
    main: Thread,
    jobs: Vec<Thread>,
    /// The first failure of a background job. It stops the runbook once all jobs have ended.
    failed_job: Option<RunbookFailure>,
    state: RunbookCommandSideEffects,
    log: Vec<RunbookCommandLogEntry>,
    failure: Option<RunbookFailure>,
    retired_pools: Vec<PoolId>,
    /// When the last command returned, if some pods had no node then.
    placement_since: Option<Time>,
}

/// The progress of the operator's shell, or of a background job.
#[derive(Clone, Debug, Default)]
struct Thread {
    step: usize,
    /// The first step after a background job.
    end: usize,
    progress: RunbookStepState,
    /// The index in the log of the latest command.
    log_index: usize,
    phase: Option<(UpgradeUnit, StepPhase)>,
    /// The progress of the loop whose condition is `step`.
    rounds: Option<Box<repeat::Rounds>>,
}

impl Thread {
    fn interrupted(&self) -> Thread {
        Thread { progress: RunbookStepState::NotStarted, phase: None, rounds: None, ..*self }
    }
}

#[derive(Clone, Debug, Default)]
enum RunbookStepState {
    #[default]
    NotStarted,
    Starting(CommandStartupDelay),
    /// `ssh` is connecting to the node. Holds the node, and the ID of the pending request that tests if it is
    /// reachable.
    Connecting(NodeId, u32),
    Running(Box<dyn RunningCommand>),
}

#[derive(Clone, Debug)]
pub(crate) struct RunbookCommandLogEntry {
    pub(crate) runbook_step_index: usize,
    pub(crate) started_at: Time,
    /// When the command returned, and its exit code.
    pub(crate) exit_time_and_code: Option<(Time, u8)>,
    pub(crate) output: Arc<String>,
    pub(crate) is_fatal: bool,
    /// Whether the command changed an object, even if it then failed.
    pub(crate) has_effect: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct RunbookFailure {
    /// Index in the runbook's log of the command that caused the failure.
    pub(crate) command_index: usize,
    pub(crate) failure: CommandError,
}

impl Actor for RunbookRun {
    fn act(&mut self, cluster: &ReportedState<'_>, answers: &[CommandResponse], orders: &mut Orders) -> Wakeups {
        let mut command_ids = self.command_ids;
        let mut turn = ActorTurn::new(cluster, answers, orders, &mut command_ids);
        if !waits_for_start(self.config.start_delay, &mut turn) {
            turn.orders.ended = self.advance(&mut turn);
        }
        turn.finish(&mut self.command_ids)
    }

    fn api_rate(&self) -> (u32, u32) {
        KopsReleaseRange::from_strategy_name(self.config.kops_release)
            .map_or(CLIENT_GO_RATE, KopsReleaseRange::api_qps_and_burst)
    }

    fn boxed_clone(&self) -> Box<dyn Actor> {
        Box::new(self.clone())
    }

    /// After a crash, the operator repeats only the interrupted commands, not the whole runbook.
    fn resumed(&self) -> Option<Box<dyn Actor>> {
        let jobs = self.jobs.iter().map(Thread::interrupted).collect();
        Some(Box::new(RunbookRun { main: self.main.interrupted(), jobs, ..self.clone() }))
    }

    fn as_runbook(&self) -> Option<&RunbookRun> {
        Some(self)
    }

    fn as_runbook_mut(&mut self) -> Option<&mut RunbookRun> {
        Some(self)
    }
}

impl RunbookRun {
    /// Creates the simulated operator who executes `runbook`. `values` holds the settings of the `runbook` strategy.
    /// `workloads` holds each workload's Kubernetes name; if it is empty, the scenario's workload names are used.
    pub(crate) fn new(
        values: &SettingValues,
        runbook: Arc<Runbook>,
        workloads: Vec<WorkloadName>,
        prepared: Arc<Prepared>,
    ) -> RunbookRun {
        let [kops_max_surge, kops_max_unavailable] =
            KOPS_SPEC_SETTING_KEYS.map(|key| values.location(key).map(|_| values.int_or_percent(key)));
        let state = RunbookCommandSideEffects { objects: prepared.objects.clone(), ..Default::default() };
        let config = RunbookConfig {
            file: values.text(RUNBOOK_FILE_SETTING_KEY).to_owned(),
            workloads,
            start_delay: values.span(START.key),
            command_startup_delay: values.dist(COMMAND_TIME_SETTING.key),
            image_pull_time: values.span(IMAGE_PULL_TIME_SETTING.key),
            package_install_time: values.span(PACKAGE_INSTALL_TIME_SETTING.key),
            kops_release: values.choice(KOPS_RELEASE_SETTING_KEY),
            kops_max_surge,
            kops_max_unavailable,
            slots: prepared.slots(&runbook),
            prepared,
        };
        RunbookRun {
            runbook,
            config: Arc::new(config),
            command_ids: CommandIds::default(),
            main: Thread::default(),
            jobs: Vec::new(),
            failed_job: None,
            state,
            log: Vec::new(),
            failure: None,
            retired_pools: Vec::new(),
            placement_since: None,
        }
    }

    /// The index of the step that is running or about to.
    pub(crate) const fn step(&self) -> usize {
        self.main.step
    }

    pub(crate) fn workload_commands(&self) -> &[WorkloadCommand] {
        &self.state.workload_commands
    }

    /// Continues with a runbook that has the same steps up to and including the present one, and the same results for
    /// them in `prepared`.
    pub(crate) fn extend(&mut self, runbook: Arc<Runbook>, prepared: Arc<Prepared>) {
        let config = RunbookConfig { slots: prepared.slots(&runbook), prepared, ..(*self.config).clone() };
        self.config = Arc::new(config);
        self.runbook = runbook;
    }

    pub(crate) fn command_log(&self) -> &[RunbookCommandLogEntry] {
        &self.log
    }

    pub(crate) fn recorded_failure(&self) -> Option<&RunbookFailure> {
        self.failure.as_ref()
    }

    /// Whether the runbook has stopped at a command that cannot be simulated.
    pub(crate) fn is_halted(&self) -> bool {
        self.failure.as_ref().is_some_and(|stop| stop.failure.is_unsimulated)
    }

    /// Whether the command that has not returned yet is an `until` or `while` loop.
    pub(crate) fn is_looping(&self) -> bool {
        self.jobs.first().unwrap_or(&self.main).rounds.is_some()
    }

    /// Empty until the runbook has reached its end.
    pub(crate) fn retired_pools(&self) -> &[PoolId] {
        &self.retired_pools
    }

    pub(crate) fn runbook_step_for_log_entry(&self, entry: &RunbookCommandLogEntry) -> &RunbookStep {
        &self.runbook.steps[entry.runbook_step_index]
    }

    /// Returns where a logged command is in the runbook, as `FILE:LINE`.
    pub(crate) fn command_location(&self, entry: &RunbookCommandLogEntry) -> String {
        format!("{}:{}", self.config.file, self.runbook_step_for_log_entry(entry).line)
    }

    /// The location and text of the command that has not returned yet, if there is one.
    pub(crate) fn describe_running_command(&self) -> Option<String> {
        let thread = self.jobs.first().unwrap_or(&self.main);
        self.log
            .get(thread.log_index)
            .filter(|entry| entry.exit_time_and_code.is_none())
            .map(|entry| self.describe_command(entry))
    }

    fn describe_command(&self, entry: &RunbookCommandLogEntry) -> String {
        format!("{}: `{}`", self.command_location(entry), self.runbook_step_for_log_entry(entry).text)
    }

    /// Runs commands until one has to wait. Returns the upgrade's result once the runbook has ended.
    fn advance(&mut self, turn: &mut ActorTurn<'_, '_>) -> Option<Result<(), String>> {
        let runbook = Arc::clone(&self.runbook);
        if let Some(error) = runbook.errors.first() {
            return Some(Err(format!("{}:{}: {}", self.config.file, error.line, error.message)));
        }
        for job in std::mem::take(&mut self.jobs) {
            self.advance_job(job, turn);
        }
        let mut main = std::mem::take(&mut self.main);
        let exit = self.advance_main(&mut main, turn);
        self.main = main;
        // What the other commands do depends on the rest of a job that cannot be simulated.
        let halted = self.failed_job.take_if(|stop| stop.failure.is_unsimulated);
        if let Err(stop) = halted.map(Err).or(exit)? {
            let what = stop.failure.describe();
            return Some(Err(self.record_failure(stop, &what)));
        }
        // The cluster shows a new label, taint or toleration only in the next turn.
        let mut exits = self.log.iter().filter_map(|entry| entry.exit_time_and_code);
        if !self.state.restricted_nodes.is_empty() && exits.any(|(at, _)| at == turn.now()) {
            turn.until(turn.now() + Span::nanos(1));
            return None;
        }
        self.retired_pools = self.find_retired_pools(turn)?;
        let unfinished = self.leftover_problem(turn.seen);
        Some(unfinished.map_or(Ok(()), |stop| Err(self.record_failure(stop.clone(), &stop.failure.message))))
    }

    /// Advances the operator's shell. Returns the result once it has failed, or once it and all its jobs have ended.
    fn advance_main(&mut self, main: &mut Thread, turn: &mut ActorTurn<'_, '_>) -> Option<Result<(), RunbookFailure>> {
        let runbook = Arc::clone(&self.runbook);
        while let Some(step) = runbook.steps.get(main.step) {
            if let Some(end) = step.job_end {
                self.advance_job(Thread { step: main.step, end, ..Thread::default() }, turn);
                main.step = end;
                continue;
            }
            self.state.running_jobs = self.jobs.len();
            if let Err(stop) = self.advance_thread(main, turn)? {
                return Some(Err(stop));
            }
            if matches!(step.action, RunbookCommandKind::Wait) && self.failed_job.is_some() {
                break;
            }
        }
        self.jobs.is_empty().then(|| self.failed_job.take().map_or(Ok(()), Err))
    }

    /// Runs a job's commands until one has to wait, and then keeps the job for the next turn.
    fn advance_job(&mut self, mut job: Thread, turn: &mut ActorTurn<'_, '_>) {
        while job.step < job.end {
            match self.advance_thread(&mut job, turn) {
                None => return self.jobs.push(job),
                Some(Ok(())) => {}
                Some(Err(stop)) => {
                    self.failed_job.get_or_insert(stop);
                    return;
                }
            }
        }
    }

    /// Starts or continues the thread's command. Once that exits, moves on to the next step or returns the failure.
    fn advance_thread(
        &mut self,
        thread: &mut Thread,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<Result<(), RunbookFailure>> {
        let runbook = Arc::clone(&self.runbook);
        let step = &runbook.steps[thread.step];
        let exit = self.run_step(step, thread, turn)?;
        thread.progress = RunbookStepState::NotStarted;
        thread.rounds = None;
        match (exit, step.next_step_on_failure) {
            (Ok(()), _) => thread.step = step.repeat.as_ref().map_or(thread.step + 1, |repeat| repeat.end),
            (Err(failure), Some(next)) if !failure.is_fatal => thread.step = next,
            (Err(failure), _) => return Some(Err(RunbookFailure { command_index: thread.log_index, failure })),
        }
        Some(Ok(()))
    }

    /// Records why the runbook failed. Returns the error message: the failed command, followed by `description`.
    fn record_failure(&mut self, failure: RunbookFailure, description: &str) -> String {
        let mut error = format!("{} {description}", self.describe_command(&self.log[failure.command_index]));
        if let Some(data) = self.state.etcd_data.values().find(|data| !data.unused.is_empty()) {
            error += &format!("; {}, so the restore had no effect", data.paths.describe());
        }
        self.failure = Some(failure);
        error
    }

    /// Starts or continues the runbook command `step`. Once it exits, logs its exit code and returns its result.
    fn run_step(
        &mut self,
        step: &RunbookStep,
        thread: &mut Thread,
        turn: &mut ActorTurn<'_, '_>,
    ) -> Option<CommandExitResult> {
        if let RunbookStepState::NotStarted = thread.progress {
            thread.log_index = self.log.len();
            self.log.push(RunbookCommandLogEntry {
                runbook_step_index: thread.step,
                started_at: turn.now(),
                exit_time_and_code: None,
                output: Arc::default(),
                is_fatal: false,
                has_effect: false,
            });
            thread.progress = RunbookStepState::Starting(CommandStartupDelay::default());
        }
        if self.state.node_name_index.is_stale(turn.seen) {
            Arc::make_mut(&mut self.state.node_name_index).update(turn.seen);
        }
        let log_index = thread.log_index;
        let changes = self.state.changes();
        let entry = &mut self.log[log_index];
        let mut context = CommandContext {
            turn,
            config: &self.config,
            state: &mut self.state,
            phase: &mut thread.phase,
            log_index,
            output: &mut entry.output,
            is_piped: !step.filters.iter().all(Filter::is_tee),
        };
        let exit = if let Some(repeat) = &step.repeat {
            let rounds = thread.rounds.get_or_insert_with(|| repeat::Rounds::new(thread.step, repeat, &context));
            rounds.advance(&self.runbook, repeat, &mut context)?
        } else {
            let exit = thread.progress.advance(step, &mut context)?;
            let exit = exit.and_then(|()| prepared::commit(step, thread.step, &mut context));
            exit.and_then(|()| context.filter_output(&step.filters))
        };
        entry.has_effect = context.state.changes() > changes;
        context.leave_phase();
        if let Err(failure) = &exit {
            context.print(&failure.message);
            failure.fix.iter().filter(|_| failure.is_fatal).for_each(|fix| context.print(format!("help: {fix}")));
            if let Some(text) = step.failure_text.as_ref().filter(|_| !failure.is_fatal) {
                context.print_raw(text);
            }
        }
        let untested = exit.as_ref().err().filter(|failure| is_untested(step, failure));
        if let Some(failure) = untested {
            self.state.unknown_object.get_or_insert_with(|| (log_index, failure.clone()));
        }
        entry.is_fatal =
            untested.is_some() && !entry.has_effect || exit.as_ref().is_err_and(|failure| failure.is_fatal);
        entry.exit_time_and_code = Some((turn.now(), exit.as_ref().map_or_else(|failure| failure.exit_code, |()| 0)));
        Some(exit)
    }
}

impl RunbookStepState {
    /// Starts or continues the command of `step`. Returns the exit result once the command has finished.
    fn advance(&mut self, step: &RunbookStep, context: &mut CommandContext<'_, '_, '_>) -> Option<CommandExitResult> {
        loop {
            let started = match self {
                RunbookStepState::NotStarted => return None,
                RunbookStepState::Starting(_) if context.turn.now() < context.state.busy_until => {
                    context.turn.pause_until(context.state.busy_until);
                    return None;
                }
                RunbookStepState::Starting(startup) => {
                    if !startup.has_elapsed(context.config.command_startup_delay, context.turn) {
                        startup.register_wakeup(context.turn);
                        return None;
                    }
                    match step.host.as_deref().map(|host| tools::ssh::start_ssh_connection(host, context)) {
                        Some(Ok((node, request_id))) => {
                            *self = RunbookStepState::Connecting(node, request_id);
                            return None;
                        }
                        Some(Err(failure)) => Err(failure),
                        None => step.action.start(None, context),
                    }
                }
                RunbookStepState::Connecting(node, request_id) => match context.turn.answer(*request_id)? {
                    Ok(()) => step.action.start(Some(*node), context),
                    Err(_) => Err(tools::ssh::no_route_to_host_error(context.node_name(*node))),
                },
                RunbookStepState::Running(task) => return task.poll_for_exit(context),
            };
            match started {
                Ok(Some(task)) => *self = RunbookStepState::Running(task),
                Ok(None) => return Some(Ok(())),
                Err(failure) => return Some(Err(failure)),
            }
        }
    }
}

/// Whether the command would have acted on an object that only the real cluster may have.
fn is_untested(step: &RunbookStep, failure: &CommandError) -> bool {
    failure.names_unknown_object && step.name != "kubectl get"
}
