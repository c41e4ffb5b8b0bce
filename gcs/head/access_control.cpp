#include "gcs/head/access_control.h"

#include <fmt/core.h>

#include "core/auth/claim.h"
#include "core/control/kj_error.h"
#include "gcs/head/head_state.h"
#include "gcs/head/record_codec.h"
#include "gcs/head/user_wire.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {

namespace {

constexpr std::size_t kSerialDigits = 16;

// It follows the random digits of a serial number.
std::string issuer_suffix(const Token& cluster) { return cluster.derive("token issuer").hex().substr(0, 8); }

// A program in a batch job is a separate job. A forged ID could apply only the same owner's shares.
JobId enclosing_batch_job(const ControlStore& core, JobId program) {
  const JobRecord* job = core.job(program);
  return job != nullptr ? job->info.batch_job : JobId();
}

}  // namespace

AccessControl::AccessControl(HeadState& head)
    : head_(head), audit_log_(head.options().audit_log, head.options().audit_bytes) {}

void AccessControl::restore(const std::vector<Entry>& records, Batch& repairs) {
  for (const Entry& record : records) {
    User user;
    auto failure = kj::runCatchingExceptions([&] { user = decode_user(record.value); });
    if (failure == nullptr && user.name == record.key && check_user_name(user.name))
      users_.put(user);
    else
      quarantine(StoreTable::users, record, repairs);
  }
}

void AccessControl::append_records(Batch& batch) const {
  for (const auto& [name, user] : users_.all()) batch.push_back({StoreTable::users, name, encode_user(user)});
}

kj::Promise<void> AccessControl::write_record(const std::string& name) {
  auto pair = kj::newPromiseAndFulfiller<void>();
  auto done = std::make_shared<kj::Own<kj::PromiseFulfiller<void>>>(kj::mv(pair.fulfiller));
  head_.writable_store().write({{StoreTable::users, name, encode_user(*users_.find(name))}},
                               [done](const Result<void>& result) {
                                 if (result)
                                   (*done)->fulfill();
                                 else
                                   (*done)->reject(kj_exception(result.error()));
                               });
  return kj::mv(pair.promise);
}

void AccessControl::write_until_stored(const std::string& name) {
  if (head_.closed() || head_.store().fenced()) return;
  auto written =
      head_.timer().afterDelay(head_.options().retry).then([this, name] { return write_record(name); });
  head_.background(written.catch_([this, name](kj::Exception&&) { write_until_stored(name); }));
}

kj::Promise<void> AccessControl::save(const User& user) {
  users_.put(user);
  auto written = write_record(user.name).fork();
  head_.background(
      written.addBranch().catch_([this, name = user.name](kj::Exception&&) { write_until_stored(name); }));
  return written.addBranch();
}

std::string AccessControl::issue_token(User& user) const {
  auto random = Token::random();
  if (!random) kj::throwFatalException(kj_exception(random.error()));
  const std::optional<Token>& cluster = head_.options().token;
  if (!cluster)
    kj::throwFatalException(kj_exception(Error(ErrorKind::mismatch, "this head has no cluster token")));
  user.serial = random->hex().substr(0, kSerialDigits) + issuer_suffix(*cluster);
  return cluster->derive(Claim{Claim::Kind::user, user.name, user.serial}.text()).text();
}

bool AccessControl::has_stale_token(const User& user) const {
  const std::optional<Token>& cluster = head_.options().token;
  return cluster && user.serial.size() > kSerialDigits && !user.serial.ends_with(issuer_suffix(*cluster));
}

bool AccessControl::is_active(JobId id) const {
  if (const JobRecord* job = head_.core().job(id))
    return !job->ended || !job->actors.empty() || job->heirs > 0;
  const BatchJob* job = head_.core().batch().job(id);
  return job != nullptr && job->is_running();
}

std::optional<Caller> AccessControl::identify(const std::string& claim) const {
  if (claim.empty()) return Caller{Role::administrator, ""};
  std::optional<Claim> parsed = Claim::parse(claim);
  if (!parsed) return std::nullopt;
  std::optional<Caller> caller = users_.identify(*parsed, head_.now());
  if (caller && parsed->kind == Claim::Kind::job &&
      (!is_active(caller->job) || claim_of(caller->job) != claim))
    return std::nullopt;
  return caller;
}

Access AccessControl::access(const Caller& caller, const Author& author) const {
  auto access_to = [&](JobId id) {
    const BatchJob* job = head_.core().batch().job(id);
    return users_.access(caller, author.owner, id, job != nullptr ? job->submission : JobId());
  };
  Access direct = access_to({author.job});
  if (direct >= Access::call) return direct;
  return std::max(direct, access_to(enclosing_batch_job(head_.core(), {author.job})));
}

Access AccessControl::access(const Caller& caller, JobId job) const {
  if (caller.is_administrator()) return Access::own;
  const std::string* owner = head_.core().owner_of(job);
  return owner != nullptr ? access(caller, Author{*owner, job.value}) : Access::none;
}

Visibility AccessControl::visibility(const Caller& caller) const {
  if (caller.is_administrator()) return {caller.user};
  return {caller.user,
          [this, caller](const Author& author) { return access(caller, author) >= Access::read; }};
}

const std::string* AccessControl::owner_of_id(std::uint64_t id) const {
  const ControlStore& core = head_.core();
  if (const GangRecord* gang = core.gang({id})) return &gang->spec->demand.user;
  if (const ActorRecord* actor = core.actor({id})) return &actor->spec->user;
  if (JobId job = job_of_gang({id})) return core.owner_of(job);
  const ProcessRecord* creator = core.process(spawner_of(GangId{id}));
  return creator != nullptr ? core.owner_of(creator->job) : nullptr;
}

// The start time tells apart the jobs of clusters that have had the same token.
std::string AccessControl::claim_of(JobId id) const {
  const std::string* owner = head_.core().owner_of(id);
  const JobRecord* job = head_.core().job(id);
  const BatchJob* batch_job = head_.core().batch().job(id);
  if (owner == nullptr || owner->empty() || (job == nullptr && batch_job == nullptr)) return "";
  Time started = job != nullptr ? job->started_at : batch_job->submitted;
  return Claim{Claim::Kind::job, *owner, fmt::format("{}-{}", id.value, started / 1000)}.text();
}

void AccessControl::write_owner(wire::Owner::Builder to, JobId job) const {
  const std::string* owner = head_.core().owner_of(job);
  if (owner == nullptr || owner->empty()) return;
  to.setUser(text(*owner));
  to.setClaim(text(claim_of(job)));
  if (const User* user = users_.find(*owner)) to.setAccount(text(user->account));
}

void AccessControl::write_state(wire::ActorState::Builder to, const ActorState& state,
                                const std::string& caller) const {
  write(to, state);
  const std::optional<Token>& cluster = head_.options().token;
  if (!state.endpoint || !cluster || (state.spec->user.empty() && caller.empty())) return;
  const ProcessRecord* process = head_.core().process(state.endpoint->process);
  const std::string* owner = process != nullptr ? head_.core().owner_of(process->job) : nullptr;
  if (owner == nullptr || *owner != state.spec->user) return;
  Token of_worker = owner->empty() ? *cluster : cluster->derive(claim_of(process->job));
  auto endpoint = to.getEndpoint();
  bool is_foreign = *owner != caller;
  Claim of_callers = Claim::of_link(state.endpoint->process.value, is_foreign);
  endpoint.setKey(text(of_worker.derive(of_callers.text()).text()));
  if (!is_foreign) return;
  endpoint.setForeign(true);
  endpoint.disownUnixPath();
}

void AccessControl::audit(const Caller& caller, const AuditEntry& entry) {
  audit_log_.add(caller, entry, head_.now());
}

}  // namespace troupe::gcs
