// The head's servers. Each looks at the running head through a weak pointer and fails its calls when that is
// gone.
//
// Owner: the peer that holds the capability. Thread: the control thread. Lifetime: the destruction of a
// MembershipServant or SessionServant is the notice that its peer is gone. Calls that wait for news may be
// cancelled, so that they do not keep their server alive when the connection ends; those that change
// something may not.
#pragma once

#include <memory>

#include "core/protocol/backup.capnp.h"
#include "core/protocol/blobs.capnp.h"
#include "gcs/head/servant.h"

namespace troupe::gcs {

class HeadServant final : public Guarded<wire::Door::Server> {
 public:
  HeadServant(std::weak_ptr<HeadState> head, const PeerIdentity& peer)
      : Guarded(std::move(head), peer.claim), has_certificate_(peer.has_certificate) {}
  kj::Promise<void> join(JoinContext context) override;
  kj::Promise<void> openJob(OpenJobContext context) override;
  kj::Promise<void> admin(AdminContext context) override;
  kj::Promise<void> alive(AliveContext context) override;
  kj::Promise<void> blobs(BlobsContext context) override;
  kj::Promise<void> programFile(ProgramFileContext context) override;

 private:
  void admit_node(const NodeInfo& info) const;

  bool has_certificate_;
};

class MembershipServant final : public Guarded<wire::TaskMembership::Server> {
 public:
  MembershipServant(std::weak_ptr<HeadState> head, NodeId node, const NodeOutbox* peer)
      : Guarded(std::move(head), ""), node_(node), peer_(peer) {}
  ~MembershipServant();
  kj::Promise<void> report(ReportContext context) override;
  kj::Promise<void> heartbeat(HeartbeatContext context) override;
  kj::Promise<void> printed(PrintedContext context) override;
  kj::Promise<void> workerSession(WorkerSessionContext context) override;
  kj::Promise<void> unknownActors(UnknownActorsContext context) override;
  kj::Promise<void> checkJournals(CheckJournalsContext context) override;
  kj::Promise<void> nodes(NodesContext context) override;
  kj::Promise<void> leave(LeaveContext context) override;
  // observer_servant.cpp
  kj::Promise<void> observe(ObserveContext context) override;
  // job_servant.cpp
  kj::Promise<void> reportTasks(ReportTasksContext context) override;
  // queue_servant.cpp
  kj::Promise<void> reportFaults(ReportFaultsContext context) override;
  // user_servant.cpp
  kj::Promise<void> checkClaim(CheckClaimContext context) override;

 private:
  void report_one(wire::NodeEvent::Reader event);

  NodeId node_;
  const NodeOutbox* peer_;  // compared only
};

class SessionServant final : public Guarded<wire::ObservedSession::Server> {
 public:
  SessionServant(std::weak_ptr<HeadState> head, std::string claim, JobId job, ProcessId process,
                 std::uint64_t generation)
      : Guarded(std::move(head), std::move(claim)), job_(job), process_(process), generation_(generation) {}
  ~SessionServant();
  kj::Promise<void> spawn(SpawnContext context) override;
  kj::Promise<void> resolve(ResolveContext context) override;
  kj::Promise<void> find(FindContext context) override;
  kj::Promise<void> kill(KillContext context) override;
  kj::Promise<void> takeOver(TakeOverContext context) override;
  kj::Promise<void> lend(LendContext context) override;
  kj::Promise<void> giveWay(GiveWayContext context) override;
  kj::Promise<void> nodes(NodesContext context) override;
  kj::Promise<void> limits(LimitsContext context) override;
  kj::Promise<void> flushOutput(FlushOutputContext context) override;
  kj::Promise<void> leave(LeaveContext context) override;
  kj::Promise<void> retainProgram(RetainProgramContext context) override;
  kj::Promise<void> why(WhyContext context) override;
  // observer_servant.cpp
  kj::Promise<void> observe(ObserveContext context) override;
  // gang_servant.cpp
  kj::Promise<void> gangCreate(GangCreateContext context) override;
  kj::Promise<void> gangAwait(GangAwaitContext context) override;
  kj::Promise<void> gangRemove(GangRemoveContext context) override;
  // journal_servant.cpp
  kj::Promise<void> journalLoad(JournalLoadContext context) override;
  kj::Promise<void> journalAppend(JournalAppendContext context) override;
  kj::Promise<void> journalSnapshot(JournalSnapshotContext context) override;
  // durable_servant.cpp
  kj::Promise<void> stateToRestore(StateToRestoreContext context) override;
  kj::Promise<void> mayRestore(MayRestoreContext context) override;
  // message_servant.cpp
  kj::Promise<void> keptMessages(KeptMessagesContext context) override;
  kj::Promise<void> lostMessages(LostMessagesContext context) override;
  kj::Promise<void> pendingMessages(PendingMessagesContext context) override;
  kj::Promise<void> endsWithJob(EndsWithJobContext context) override;
  // group_servant.cpp
  kj::Promise<void> groupJoin(GroupJoinContext context) override;
  kj::Promise<void> groupPost(GroupPostContext context) override;
  kj::Promise<void> groupResume(GroupResumeContext context) override;
  kj::Promise<void> groupLeave(GroupLeaveContext context) override;

 private:
  // Whether this is the process of the actor's current incarnation: an older one writes nothing.
  bool is_current(ActorId actor, std::uint32_t incarnation) const;
  // Returns the check for a write to the journal, or an empty function if the incarnation is not current.
  JournalWrites::IsWanted admit_writer(ActorId actor, std::uint32_t incarnation) const;
  ServiceRestore& find_restore(ActorId actor) const;
  // Rejected as that, once the store has confirmed this head: the actor ends for it.
  kj::Promise<void> not_current(ActorId actor, std::uint32_t incarnation) const;
  std::vector<NodeId> nodes_of(JobId id) const;
  // Resolves when the job's driver has shown what its workers on these nodes have written, or at a limit.
  kj::Promise<void> output_told(JobId id, const std::vector<NodeId>& nodes);
  // session_access.cpp
  std::string queue_for_time_limit() const;
  std::string queue_of_program() const;      // Returns the queue that it inherits, or an empty string.
  Cause admit_actor(ActorSpec& spec) const;  // Sets the owner and the queue, or returns a refusal.
  void write_state(wire::ActorState::Builder to, const ActorState& state) const;
  void require_own_id(std::uint64_t id, const char* kind) const;
  void require_own_issued_id(ActorId id, const char* kind) const;
  void require_own_group(std::uint64_t group, const std::vector<ActorId>& members) const;

  JobId job_;
  ProcessId process_;
  std::uint64_t generation_;
};

class AdminServant final : public Guarded<wire::BackupAdmin::Server> {
 public:
  AdminServant(std::weak_ptr<HeadState> head, std::string claim)
      : Guarded(std::move(head), std::move(claim)) {}
  kj::Promise<void> status(StatusContext context) override;
  kj::Promise<void> nodes(NodesContext context) override;
  kj::Promise<void> jobs(JobsContext context) override;
  kj::Promise<void> actors(ActorsContext context) override;
  kj::Promise<void> kill(KillContext context) override;
  kj::Promise<void> logs(LogsContext context) override;
  kj::Promise<void> keptFiles(KeptFilesContext context) override;
  kj::Promise<void> shutdown(ShutdownContext context) override;
  kj::Promise<void> leave(LeaveContext context) override;
  kj::Promise<void> fleet(FleetContext context) override;
  kj::Promise<void> dashboard(DashboardContext context) override;
  kj::Promise<void> stacks(StacksContext context) override;
  // observer_servant.cpp
  kj::Promise<void> changes(ChangesContext context) override;
  kj::Promise<void> findActors(FindActorsContext context) override;
  kj::Promise<void> findJobs(FindJobsContext context) override;
  kj::Promise<void> events(EventsContext context) override;
  kj::Promise<void> notes(NotesContext context) override;
  kj::Promise<void> alarms(AlarmsContext context) override;
  kj::Promise<void> metrics(MetricsContext context) override;
  kj::Promise<void> record(RecordContext context) override;
  kj::Promise<void> timeline(TimelineContext context) override;
  kj::Promise<void> overview(OverviewContext context) override;
  // durable_servant.cpp
  kj::Promise<void> exportService(ExportServiceContext context) override;
  kj::Promise<void> restoreService(RestoreServiceContext context) override;
  kj::Promise<void> resume(ResumeContext context) override;
  kj::Promise<void> deleteState(DeleteStateContext context) override;
  kj::Promise<void> settleMessages(SettleMessagesContext context) override;
  // job_servant.cpp
  kj::Promise<void> submitJob(SubmitJobContext context) override;
  kj::Promise<void> listJobs(ListJobsContext context) override;
  kj::Promise<void> awaitJobs(AwaitJobsContext context) override;
  kj::Promise<void> jobUsage(JobUsageContext context) override;
  kj::Promise<void> supportsJobOptions(SupportsJobOptionsContext context) override {
    context.getResults().setHasSingleton(true);
    return kj::READY_NOW;
  }
  kj::Promise<void> usageReport(UsageReportContext context) override;
  kj::Promise<void> readJobLog(ReadJobLogContext context) override;
  kj::Promise<void> execInJob(ExecInJobContext context) override;
  // job_change_servant.cpp
  kj::Promise<void> stopJobs(StopJobsContext context) override;
  kj::Promise<void> holdJobs(HoldJobsContext context) override;
  kj::Promise<void> releaseJobs(ReleaseJobsContext context) override;
  kj::Promise<void> changeJobs(ChangeJobsContext context) override;
  // queue_servant.cpp
  kj::Promise<void> drain(DrainContext context) override;
  kj::Promise<void> vacate(VacateContext context) override;
  kj::Promise<void> queues(QueuesContext context) override;
  kj::Promise<void> setQueues(SetQueuesContext context) override;
  // user_servant.cpp
  kj::Promise<void> whoAmI(WhoAmIContext context) override;
  kj::Promise<void> listUsers(ListUsersContext context) override;
  kj::Promise<void> addUser(AddUserContext context) override;
  kj::Promise<void> updateUser(UpdateUserContext context) override;
  kj::Promise<void> rotateToken(RotateTokenContext context) override;
  kj::Promise<void> revokeUser(RevokeUserContext context) override;
  kj::Promise<void> share(ShareContext context) override;
  kj::Promise<void> auditLog(AuditLogContext context) override;
  kj::Promise<void> recordAction(RecordActionContext context) override;
  kj::Promise<void> actAs(ActAsContext context) override;
  // backup_servant.cpp
  kj::Promise<void> backup(BackupContext context) override;

 private:
  const ActorRecord& find_actor(const std::string& target, Access needed, bool may_have_ended = false) const;
  const ActorRecord& find_durable_actor(capnp::Text::Reader target) const;
  void admit_recreated_child(ActorSpec& spec) const;
  void view_job_for_caller(JobId id, wire::JobView::Builder to) const;
  void list_programs(const std::vector<ProgramView>& programs,
                     wire::JobsAdmin::ListJobsResults::Builder to) const;
  JobFilter own_jobs(wire::JobFilter::Reader from) const;  // Limits the filter to what the caller may change.
  kj::Promise<JobsChanged> apply_change(ChangeJobs event);
  kj::Promise<JobsChanged> signal_jobs(const JobFilter& filter, int signal);
  template <class Context>
  kj::Promise<void> change_jobs(Context context, ChangeJobs::Change change, std::string user);
  User find_user(const std::string& name) const;
};

}  // namespace troupe::gcs
