#include "gcs/head/record_codec.h"

#include <capnp/message.h>
#include <capnp/serialize-packed.h>
#include <kj/io.h>

#include <algorithm>
#include <charconv>
#include <map>

#include "core/control/kj_error.h"
#include "core/control/recovery_wire.h"
#include "core/protocol/store.capnp.h"
#include "gcs/head/job_wire.h"
#include "gcs/head/wire.h"

namespace troupe::gcs {
namespace {

std::string pack(capnp::MessageBuilder& message) {
  kj::VectorOutputStream out(512);
  capnp::writePackedMessage(out, message);
  auto bytes = out.getArray();
  return std::string(reinterpret_cast<const char*>(bytes.begin()), bytes.size());
}

template <class Record, class Fill>
std::string packed(Fill&& fill) {
  capnp::word scratch[128] = {};
  capnp::MallocMessageBuilder message(kj::arrayPtr(scratch, 128));
  fill(message.initRoot<Record>());
  return pack(message);
}

std::string encode_node(const NodeRecord& from) {
  return packed<wire::NodeRecord>([&](wire::NodeRecord::Builder to) {
    write(to.initInfo(), from.info);
    to.setAlive(from.phase != NodePhase::dead);
    to.setJoinedUnix(from.joined / 1000);
    if (from.health.has_faults())
      write(to.initFaults(static_cast<unsigned>(from.health.faults().size())), from.health.faults());
    to.setReason(text(from.reason));
    to.setIsDown(from.is_down);
    to.setWasAutoscaled(from.was_autoscaled);
    if (!from.drain) return;
    to.initDrain().setReason(text(from.drain->reason));
    to.getDrain().setEmptyByUnixMs(from.drain->empty_by);
  });
}

template <class Builder>
void write_terms(Builder record, const Allocation* allocation) {
  if (allocation == nullptr) return;
  wire::AllocationTerms::Builder to = record.initTerms();
  to.setUser(text(allocation->terms.user));
  to.setSinceUnixMs(allocation->terms.since);
  to.setPrice(allocation->terms.price);
  to.setIsRenewed(allocation->terms.is_renewed);
}

template <class Reader>
std::optional<AllocationTerms> read_terms(Reader record) {
  if (!record.hasTerms()) return std::nullopt;
  wire::AllocationTerms::Reader from = record.getTerms();
  return AllocationTerms{text(from.getUser()), from.getSinceUnixMs(), from.getPrice(), from.getIsRenewed()};
}

std::string encode_job(const JobRecord& from) {
  return packed<wire::JobRecord>([&](wire::JobRecord::Builder to) {
    write(to.initInfo(), from.info);
    to.setEnded(from.ended);
    to.setStartedUnix(from.started_at / 1000);
    to.setEndedUnix(from.ended_at / 1000);
    to.setReason(text(from.reason));
    to.setProcess(from.driver.value);
    if (from.ended) to.setQueue(text(from.queue));
  });
}

constexpr std::size_t kMostRecent = 100;  // the record is written with each change

void write_history(wire::RestartHistory::Builder to, const RestartHistory& from) {
  to.setFailedUnixMs(from.failed_at);
  to.setStrikes(from.strikes);
  to.setSuspect(from.suspect.value);
  to.setSuspectFailures(from.suspect_failures);
  std::size_t kept = std::min(from.recent.size(), kMostRecent);
  if (kept == 0) return;
  auto recent = to.initRecentUnixMs(static_cast<unsigned>(kept));
  for (unsigned i = 0; i < kept; ++i) recent.set(i, from.recent[from.recent.size() - kept + i]);
}

RestartHistory read_history(wire::RestartHistory::Reader from) {
  RestartHistory history;
  history.failed_at = from.getFailedUnixMs();
  history.strikes = from.getStrikes();
  history.suspect = {from.getSuspect()};
  history.suspect_failures = from.getSuspectFailures();
  for (Time at : from.getRecentUnixMs()) history.recent.push_back(at);
  return history;
}

std::string encode_actor(const ControlStore& core, const ActorRecord& from) {
  return packed<wire::ActorRecord>([&](wire::ActorRecord::Builder to) {
    write(to.initSpec(), *from.spec);
    to.setJob(from.job.value);
    to.setIncarnation(from.incarnation);
    to.setPhase(wire_phase(from.phase));
    to.setNode(from.node.value);
    to.setProcess(from.process.value);
    if (!from.gpus.empty()) {
      auto gpus = to.initGpus(static_cast<unsigned>(from.gpus.size()));
      for (unsigned i = 0; i < gpus.size(); ++i) gpus.set(i, from.gpus[i]);
    }
    to.setRestarts(from.restarts);
    to.setServed(from.served);
    if (!from.home.empty()) to.setHome(text(from.home));
    to.setBundle(from.bundle + 1);
    to.setHeir(from.heir.value);
    to.setLender(from.lender.value);
    write_terms(to, core.allocation(from.spec->actor.value));
    to.setStopped(from.is_stopped);
    to.setResumedAs(from.resumed_as.value);
    if (from.upgrade) {
      auto upgrade = to.initUpgrade();
      upgrade.setFrom(from.upgrade->from.value);
      upgrade.setTo(from.upgrade->to.value);
      upgrade.setIsTrial(from.upgrade->is_trial);
      write_consent(upgrade.initConsent(), from.upgrade->consent);
      if (from.upgrade->from_spec) write(upgrade.initFromSpec(), *from.upgrade->from_spec);
      if (from.upgrade->to_spec) write(upgrade.initToSpec(), *from.upgrade->to_spec);
      upgrade.setFromHome(text(from.upgrade->from_home));
    }
    if (from.next_spec) write(to.initNextSpec(), *from.next_spec);
    if (from.failure) write_failure(to.initFailure(), *from.failure);
    bool failed = from.history.failed_at != 0;
    if (failed && from.phase != ActorPhase::dead) write_history(to.initHistory(), from.history);
  });
}

std::string encode_gang(const ControlStore& core, const GangRecord& from) {
  return packed<wire::GangRecord>([&](wire::GangRecord::Builder to) {
    write(to.initSpec(), *from.spec);
    to.setJob(from.job.value);
    to.setEpoch(from.epoch);
    to.setSubmittedUnixMs(from.submitted);
    to.setRemoved(from.removed);
    write_terms(to, core.allocation(from.spec->demand.id.value));
    const std::vector<Part>& parts = *core.placement().bundles().parts(from.spec->demand.id);
    auto list = to.initParts(static_cast<unsigned>(parts.size()));
    for (unsigned i = 0; i < list.size(); ++i) {
      list[i].setNode(parts[i].node.value);
      auto gpus = list[i].initGpus(static_cast<unsigned>(parts[i].gpus.size()));
      for (unsigned slot = 0; slot < gpus.size(); ++slot) gpus.set(slot, parts[i].gpus[slot]);
    }
  });
}

std::string encode_queues(const QueueTree& from) {
  return packed<wire::GangRecord>([&](wire::GangRecord::Builder record) {
    auto to = record.initQueues();
    auto queues = to.initQueues(static_cast<unsigned>(from.queues.size()));
    for (unsigned i = 0; i < queues.size(); ++i) write(queues[i], from.queues[i]);
    to.setHalfLifeMs(from.half_life);
  });
}

constexpr std::uint16_t kInstanceVersion = 1;

std::string encode_instance(const Instance& from) {
  return packed<wire::InstanceRecord>([&](wire::InstanceRecord::Builder to) {
    to.setVersion(kInstanceVersion);
    to.setType(text(from.type));
    to.setEngine(text(from.engine));
    to.setName(text(from.name));
    to.setWhy(text(from.why));
    to.setSinceUnixMs(from.since);
    to.setPhase(static_cast<std::uint8_t>(from.phase));
  });
}

void require(bool sound) {
  if (!sound) kj::throwFatalException(kj_exception(Error(ErrorKind::internal, "the record is inconsistent")));
}

StoredNode read_node(std::uint64_t id, wire::NodeRecord::Reader from) {
  StoredNode node{{id},
                  read(from.getInfo()),
                  from.getAlive(),
                  from.getJoinedUnix() * 1000,
                  text(from.getReason()),
                  read(from.getFaults())};
  if (from.hasDrain()) node.drain = {text(from.getDrain().getReason()), from.getDrain().getEmptyByUnixMs()};
  node.is_down = from.getIsDown();
  node.was_autoscaled = from.getWasAutoscaled();
  return node;
}

StoredJob read_job(std::uint64_t id, wire::JobRecord::Reader from) {
  StoredJob job{read(from.getInfo()),         {from.getProcess()},        from.getEnded(),
                from.getStartedUnix() * 1000, from.getEndedUnix() * 1000, text(from.getReason())};
  job.queue = text(from.getQueue());
  require(job.info.job.value == id && job.driver);
  return job;
}

StoredActor read_actor(std::uint64_t id, wire::ActorRecord::Reader from) {
  StoredActor actor;
  actor.spec = read(from.getSpec());
  actor.job = {from.getJob()};
  actor.incarnation = from.getIncarnation();
  actor.phase = static_cast<ActorPhase>(from.getPhase());
  actor.node = {from.getNode()};
  actor.process = {from.getProcess()};
  for (auto gpu : from.getGpus()) actor.gpus.push_back(gpu);
  actor.restarts = from.getRestarts();
  actor.served = from.getServed();
  actor.home = text(from.getHome());
  actor.heir = {from.getHeir()};
  actor.lender = {from.getLender()};
  actor.terms = read_terms(from);
  actor.is_stopped = from.getStopped();
  actor.resumed_as = {from.getResumedAs()};
  auto read_other_spec = [&](bool is_set, wire::ActorSpec::Reader other) -> SpecPtr {
    SpecPtr spec = is_set ? read(other) : nullptr;
    require(!spec || (spec->actor == actor.spec->actor && check_request(spec->resources)));
    return spec;
  };
  actor.next_spec = read_other_spec(from.hasNextSpec(), from.getNextSpec());
  if (auto upgrade = from.getUpgrade(); from.hasUpgrade()) {
    actor.upgrade = {{upgrade.getFrom()},
                     {upgrade.getTo()},
                     read_consent(upgrade.getConsent()),
                     upgrade.getIsTrial(),
                     read_other_spec(upgrade.hasFromSpec(), upgrade.getFromSpec()),
                     read_other_spec(upgrade.hasToSpec(), upgrade.getToSpec()),
                     upgrade.hasFromHome() ? text(upgrade.getFromHome()) : actor.home};
  }
  if (from.hasFailure()) actor.failure = std::make_shared<Error>(read_failure(from.getFailure()));
  actor.history = read_history(from.getHistory());
  actor.bundle = from.getBundle() - 1;
  require(actor.spec->actor.value == id && actor.phase <= ActorPhase::dead &&
          bool(actor.node) == bool(actor.process));
  require(bool(check_request(actor.spec->resources)));
  require(actor.spec->durability || !(actor.spec->follows_owner || actor.spec->partitioning.count > 0));
  require(!actor.is_stopped || (actor.phase == ActorPhase::dead && actor.spec->durability && actor.failure));
  return actor;
}

StoredGang read_gang(std::uint64_t id, wire::GangRecord::Reader from) {
  if (id == 0) {
    StoredGang none;
    none.queues = read_queues(from.getQueues().getQueues(), from.getQueues().getHalfLifeMs());
    require(bool(check_queues(*none.queues)));
    return none;
  }
  StoredGang gang{read(from.getSpec()),
                  {from.getJob()},
                  from.getEpoch(),
                  from.getSubmittedUnixMs(),
                  {},
                  from.getRemoved(),
                  {}};
  gang.terms = read_terms(from);
  const Demand& demand = gang.spec->demand;
  for (auto stored : from.getParts()) {
    Part part{{stored.getNode()}, {}};
    for (auto gpu : stored.getGpus()) part.gpus.push_back(gpu);
    gang.parts.push_back(std::move(part));
  }
  require(demand.id.value == id && !demand.bundles.empty());
  require(gang.parts.empty() || gang.parts.size() == demand.bundles.size());
  for (const Resources& bundle : demand.bundles) require(bool(check_request(bundle)));
  return gang;
}

Instance read_instance(std::uint64_t id, wire::InstanceRecord::Reader from) {
  require(from.getVersion() == kInstanceVersion && from.getPhase() < kInstancePhases);
  return {id,
          text(from.getType()),
          text(from.getEngine()),
          text(from.getName()),
          static_cast<InstancePhase>(from.getPhase()),
          from.getSinceUnixMs(),
          text(from.getWhy())};
}

constexpr std::uint16_t kJobRecordVersion = 1;

Submission read_submission(std::uint64_t id, wire::SubmissionRecord::Reader from) {
  Submission submission = read(from.getSubmission());
  require(from.getVersion() == kJobRecordVersion && submission.id.value == id && submission.spec.nodes > 0 &&
          check_request(submission.spec.resources));
  return submission;
}

std::optional<std::string> encode_job_record(const JobTable& jobs, Table table, JobId id) {
  if (const Submission* found = table == Table::submissions ? jobs.submission(id) : nullptr)
    return packed<wire::SubmissionRecord>(
        [&](auto to) { write(to.initSubmission(), *found, Secrets::included); });
  if (const BatchJob* found = table == Table::batch_jobs ? jobs.job(id) : nullptr)
    return packed<wire::BatchJobRecord>([&](auto to) { write(to, *found); });
  if (const auto* found = table == Table::job_outputs ? jobs.tails().find(id) : nullptr)
    return packed<wire::JobOutputRecord>([&](auto to) { write(to, *found); });
  if (auto found = jobs.undated_usage().find(id.value);
      table == Table::job_usage && found != jobs.undated_usage().end())
    return packed<wire::JobUsageRecord>([&](auto to) { write(to.initUsage(), found->second); });
  return std::nullopt;
}

std::optional<std::string> encode_usage_page(const std::vector<UsageInterval>& page) {
  if (page.empty()) return std::nullopt;
  return packed<wire::UsagePageRecord>([&](wire::UsagePageRecord::Builder to) {
    auto intervals = to.initIntervals(static_cast<unsigned>(page.size()));
    for (unsigned i = 0; i < intervals.size(); ++i) {
      intervals[i].setStartUnixMs(page[i].start);
      intervals[i].setEndUnixMs(page[i].end);
      write(intervals[i].initUsage(), page[i].usage);
    }
  });
}

bool number(const std::string& from, std::uint64_t& to) {
  auto [end, bad] = std::from_chars(from.data(), from.data() + from.size(), to);
  return bad == std::errc{} && end == from.data() + from.size();
}

template <class Record, class Read, class Out>
void read_all(StoreTable table, const Tables& tables, Read&& read_one, Out& out, Batch& repairs) {
  for (const Entry& entry : tables[static_cast<std::size_t>(table)]) {
    std::uint64_t id = 0;
    auto bad = kj::runCatchingExceptions([&] {
      bool may_be_none = table == StoreTable::gangs;  // the queues
      require(number(entry.key, id) && (id != 0 || may_be_none) && entry.key == std::to_string(id));
      kj::ArrayPtr<const kj::byte> bytes(reinterpret_cast<const kj::byte*>(entry.value.data()),
                                         entry.value.size());
      kj::ArrayInputStream in(bytes);
      capnp::PackedMessageReader message(in);
      out.push_back(read_one(id, message.getRoot<Record>()));
    });
    if (bad != nullptr) quarantine(table, entry, repairs);
  }
}

StoredJobs decode_batch_jobs(const Tables& tables, Batch& repairs) {
  StoredJobs all;
  read_all<wire::SubmissionRecord>(StoreTable::submissions, tables, read_submission, all.submissions,
                                   repairs);
  std::map<JobId, std::uint32_t> array_sizes;
  for (const Submission& submission : all.submissions) array_sizes[submission.id] = submission.array_size;
  auto read_batch_job = [&](std::uint64_t id, wire::BatchJobRecord::Reader from) {
    BatchJob job = read(from);
    auto size = array_sizes.find(job.submission);
    require(from.getVersion() == kJobRecordVersion && job.id.value == id && size != array_sizes.end() &&
            id - job.submission.value <= size->second);
    return job;
  };
  read_all<wire::BatchJobRecord>(StoreTable::batch_jobs, tables, read_batch_job, all.jobs, repairs);
  auto read_output = [](std::uint64_t id, wire::JobOutputRecord::Reader from) {
    require(from.getVersion() == kJobRecordVersion);
    return std::pair(JobId{id}, read(from));
  };
  read_all<wire::JobOutputRecord>(StoreTable::job_outputs, tables, read_output, all.outputs, repairs);
  auto read_usage = [](std::uint64_t id, wire::JobUsageRecord::Reader from) {
    require(from.getVersion() == kJobRecordVersion);
    return std::pair(id, read(from.getUsage()));
  };
  read_all<wire::JobUsageRecord>(StoreTable::job_usage, tables, read_usage, all.usage, repairs);
  return all;
}

UsageLedger decode_ledger(const Tables& tables, Batch& repairs) {
  UsageLedger ledger;
  auto read_page = [&](std::uint64_t id, wire::UsagePageRecord::Reader from) {
    require(from.getVersion() == kJobRecordVersion);
    std::vector<UsageInterval> page;
    for (auto one : from.getIntervals()) {
      require(one.getStartUnixMs() >= 0 && one.getStartUnixMs() <= one.getEndUnixMs());
      page.push_back({one.getStartUnixMs(), one.getEndUnixMs(), read(one.getUsage())});
    }
    ledger.restore(id, page);
    return id;
  };
  std::vector<std::uint64_t> pages;
  read_all<wire::UsagePageRecord>(StoreTable::usage, tables, read_page, pages, repairs);
  return ledger;
}

}  // namespace

void quarantine(StoreTable table, const Entry& entry, Batch& repairs) {
  repairs.push_back({StoreTable::quarantine, std::string(to_string(table)) + "/" + entry.key, entry.value});
  repairs.push_back({table, entry.key, std::nullopt});
}

Write encode(const ControlStore& core, Table table, std::uint64_t id) {
  Write write{static_cast<StoreTable>(table), std::to_string(id), std::nullopt};
  switch (table) {
    case Table::nodes:
      if (const NodeRecord* node = core.node({id})) write.value = encode_node(*node);
      break;
    case Table::jobs:
      if (const JobRecord* job = core.job({id})) write.value = encode_job(*job);
      break;
    case Table::actors:
      if (const ActorRecord* actor = core.actor({id})) write.value = encode_actor(core, *actor);
      break;
    case Table::counters:
      write.value = std::to_string(core.counter(static_cast<Counter>(id)));
      break;
    case Table::gangs:
      if (id == 0 && core.queues()) write.value = encode_queues(*core.queues());
      if (const GangRecord* gang = core.gang({id})) write.value = encode_gang(core, *gang);
      break;
    case Table::instances:
      if (auto at = core.instances().find(id); at != core.instances().end())
        write.value = encode_instance(at->second);
      break;
    case Table::submissions:
    case Table::batch_jobs:
    case Table::job_outputs:
    case Table::job_usage:
      write.value = encode_job_record(core.batch(), table, {id});
      break;
    case Table::usage:
      write.value = encode_usage_page(core.ledger().page(id));
      break;
  }
  return write;
}

bool journal_in_store(const ActorRecord& actor) {
  auto is_in_store = [](const SpecPtr& spec) {
    return spec && spec->durability && spec->durability->place == Durability::Place::store;
  };
  return is_in_store(actor.spec) || is_in_store(actor.settled_spec());
}

std::optional<StoredActor> decode_actor(const Entry& entry) {
  Tables tables;
  tables[static_cast<std::size_t>(StoreTable::actors)] = {entry};
  std::vector<StoredActor> found;
  Batch repairs;
  read_all<wire::ActorRecord>(StoreTable::actors, tables, read_actor, found, repairs);
  return found.empty() ? std::nullopt : std::optional(std::move(found.front()));
}

std::string with_journal_in_store(const std::string& record) {
  kj::ArrayInputStream in(data_of(record));
  capnp::PackedMessageReader stored(in);
  capnp::MallocMessageBuilder message;
  message.setRoot(stored.getRoot<wire::ActorRecord>());
  auto actor = message.getRoot<wire::ActorRecord>();
  actor.setHome("");
  actor.getSpec().getOptions().getDurability().setPlace(wire::JournalPlace::STORE);
  actor.getSpec().getOptions().getDurability().setPath("");
  return pack(message);
}

Batch encode_all(const ControlStore& core) {
  Batch all;
  for (const auto& [id, node] : core.nodes()) all.push_back(encode(core, Table::nodes, id.value));
  for (const auto& [id, job] : core.jobs()) all.push_back(encode(core, Table::jobs, id.value));
  for (const auto& [id, actor] : core.actors()) {
    all.push_back(encode(core, Table::actors, id.value));
    if (!journal_in_store(actor)) continue;
    std::string journal = std::to_string(id.value) + "/";
    if (actor.is_deleted())
      all.push_back({StoreTable::journals, journal, std::nullopt});
    else
      all.push_back({StoreTable::journals, journal + kIncompleteJournal, "1"});
  }
  for (std::uint64_t id = 0; id < kCounters; ++id) all.push_back(encode(core, Table::counters, id));
  for (const auto& [id, gang] : core.gangs()) all.push_back(encode(core, Table::gangs, id.value));
  if (core.queues()) all.push_back(encode(core, Table::gangs, 0));
  for (const auto& [id, instance] : core.instances()) all.push_back(encode(core, Table::instances, id));
  JobId submission;
  for (const auto& [id, job] : core.batch().jobs()) {
    if (std::exchange(submission, job.submission) != job.submission)
      all.push_back(encode(core, Table::submissions, submission.value));
    all.push_back(encode(core, Table::batch_jobs, id.value));
    if (core.batch().tails().find(id) != nullptr) all.push_back(encode(core, Table::job_outputs, id.value));
  }
  for (const auto& [id, usage] : core.batch().undated_usage())
    all.push_back(encode(core, Table::job_usage, id));
  for (std::uint64_t page : core.ledger().pages()) all.push_back(encode(core, Table::usage, page));
  return all;
}

Snapshot decode(const Tables& tables, Batch& repairs) {
  Snapshot all;
  read_all<wire::NodeRecord>(StoreTable::nodes, tables, read_node, all.nodes, repairs);
  read_all<wire::JobRecord>(StoreTable::jobs, tables, read_job, all.jobs, repairs);
  read_all<wire::ActorRecord>(StoreTable::actors, tables, read_actor, all.actors, repairs);
  read_all<wire::GangRecord>(StoreTable::gangs, tables, read_gang, all.gangs, repairs);
  read_all<wire::InstanceRecord>(StoreTable::instances, tables, read_instance, all.instances, repairs);
  all.batch = decode_batch_jobs(tables, repairs);
  all.ledger = decode_ledger(tables, repairs);
  std::erase_if(all.gangs, [&](StoredGang& one) {
    if (one.queues) all.queues = std::move(one.queues);
    return !one.spec;
  });
  for (const Entry& entry : tables[static_cast<std::size_t>(StoreTable::counters)]) {
    std::uint64_t counter = 0, value = 0;
    if (number(entry.key, counter) && counter < kCounters && number(entry.value, value)) {
      all.counters[counter] = value;
    } else {
      quarantine(StoreTable::counters, entry, repairs);
      all.margin = 1'000'000;
    }
  }
  return all;
}

}  // namespace troupe::gcs
