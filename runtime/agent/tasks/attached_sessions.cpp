#include "runtime/agent/tasks/attached_sessions.h"

#include <chrono>

#include "core/cluster/job_spec.h"
#include "core/control/kj_error.h"
#include "runtime/agent/tasks/cancellation.h"

#include "core/cluster/step_session.h"

namespace troupe::node_tasks {

struct AttachedSession {
  using Clock = std::chrono::steady_clock;

  std::unique_ptr<AttachedCommand> command;
  bool is_resumable = false;
  bool is_step = false;
  std::uint64_t attachments = 0;  // Only the latest capability works.
  std::weak_ptr<void> head;
  Clock::time_point last_call;
  std::optional<Clock::time_point> detached_at;
  kj::Canceler calls;  // It is last, because the calls use the command.
};

namespace {

constexpr std::chrono::seconds kSilentClient(5);  // A client calls keepAlive once a second.
constexpr std::chrono::seconds kClosedClientTimeout(5);
constexpr std::chrono::minutes kLostClientTimeout(11);  // A client tries for 10 minutes.

class AttachedServant final : public wire::AttachedProcess::Server {
 public:
  AttachedServant(std::shared_ptr<AttachedSession> session, std::weak_ptr<void> head)
      : session_(std::move(session)), attachment_(++session_->attachments) {
    session_->calls.cancel(replaced());
    session_->head = std::move(head);
    session_->last_call = AttachedSession::Clock::now();
    session_->detached_at.reset();
  }
  ~AttachedServant() {
    if (attachment_ == session_->attachments) session_->detached_at = AttachedSession::Clock::now();
  }
  AttachedServant(const AttachedServant&) = delete;
  AttachedServant& operator=(const AttachedServant&) = delete;

  kj::Promise<void> write(WriteContext context) override {
    allow_cancellation(context);
    auto params = context.getParams();
    std::string_view bytes(params.getBytes().asChars().begin(), params.getBytes().size());
    std::uint64_t taken = command().input_bytes();
    if (session_->is_resumable && params.getPosition() < taken)
      bytes.remove_prefix(std::min<std::uint64_t>(bytes.size(), taken - params.getPosition()));
    return session_->calls.wrap(command().write(bytes));
  }

  kj::Promise<void> closeInput(CloseInputContext) override {
    return session_->calls.wrap(command().close_input());
  }

  kj::Promise<void> resize(ResizeContext context) override {
    command().resize(context.getParams().getRows(), context.getParams().getColumns());
    return kj::READY_NOW;
  }

  kj::Promise<void> read(ReadContext context) override {
    allow_cancellation(context);
    bool was_lost = session_->is_resumable && context.getParams().getReceived() < command().output().number;
    kj::Promise<void> next = kj::READY_NOW;
    if (!was_lost) next = session_->calls.wrap(command().read());
    return next.then([this, context]() mutable {
      const AttachedCommand::Output& output = command().output();
      context.getResults().setBytes(data_of(output.bytes));
      context.getResults().setIsError(output.is_error);
      context.getResults().setStatus(output.status);
    });
  }

  kj::Promise<void> keepAlive(KeepAliveContext) override {
    command();
    return kj::READY_NOW;
  }

  kj::Promise<void> terminate(TerminateContext) override {
    command().terminate();
    return kj::READY_NOW;
  }

 private:
  static kj::Exception replaced() {
    return kj_exception(Error(ErrorKind::cancelled, "another connection has resumed the session"));
  }

  // Records that the client is active.
  AttachedCommand& command() {
    if (attachment_ != session_->attachments) kj::throwFatalException(replaced());
    session_->last_call = AttachedSession::Clock::now();
    return *session_->command;
  }

  std::shared_ptr<AttachedSession> session_;
  std::uint64_t attachment_;
};

bool has_expired(const AttachedSession& session) {
  if (!session.detached_at) return false;
  bool was_closed = !session.head.expired() && *session.detached_at - session.last_call < kSilentClient;
  auto timeout = session.is_step ? slurm::kMaxStepOutage : kLostClientTimeout;
  return AttachedSession::Clock::now() - *session.detached_at >=
         (was_closed ? kClosedClientTimeout : timeout);
}

}  // namespace

wire::AttachedProcess::Client AttachedSessions::add(std::uint64_t job, const std::string& id,
                                                    std::unique_ptr<AttachedCommand> command,
                                                    std::weak_ptr<void> head) {
  auto session = std::make_shared<AttachedSession>();
  session->command = std::move(command);
  session->is_resumable = !id.empty();
  session->is_step = id.starts_with(slurm::kStepSessionPrefix);
  if (session->is_resumable) sessions_[{job, id}] = session;
  return kj::heap<AttachedServant>(std::move(session), std::move(head));
}

std::optional<wire::AttachedProcess::Client> AttachedSessions::resume(std::uint64_t job,
                                                                      const std::string& id,
                                                                      std::weak_ptr<void> head) {
  auto found = sessions_.find({job, id});
  if (found == sessions_.end()) return std::nullopt;
  return wire::AttachedProcess::Client(kj::heap<AttachedServant>(found->second, std::move(head)));
}

void AttachedSessions::tick() {
  std::erase_if(sessions_, [](const auto& entry) {
    if (!has_expired(*entry.second)) return false;
    entry.second->command->terminate();  // An earlier capability may still keep the session.
    return true;
  });
}

}  // namespace troupe::node_tasks
