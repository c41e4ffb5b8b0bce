#include "runtime/agent/tasks/task_reporter.h"

#include <kj/debug.h>

#include <algorithm>

#include "runtime/agent/gpu_use.h"

namespace troupe::node_tasks {
namespace {

constexpr std::size_t kMaxReportBytes = std::size_t{7} << 20;
constexpr std::size_t kBytesPerStatus = 4096;  // An upper bound for everything except the log.
constexpr auto kReportRetryDelay = 1 * kj::SECONDS;
constexpr auto kAcknowledgmentTimeout = 2 * kj::SECONDS;

capnp::Data::Reader as_data(const std::string& bytes) {
  return {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()};
}

}  // namespace

void TaskReporter::add(const TaskId& id, std::string directory, std::uint16_t port,
                       std::vector<unsigned> gpus) {
  entries_[id] = {id, std::move(directory), port, std::move(gpus)};
  if (port != 0) flush();
}

void TaskReporter::ended(const TaskId& id, TaskResult result) {
  entries_.at(id).result = std::move(result);
  flush();
}

std::vector<TaskId> TaskReporter::tasks() const {
  std::vector<TaskId> ids;
  ids.reserve(entries_.size());
  for (const auto& [id, entry] : entries_) ids.push_back(id);
  return ids;
}

void TaskReporter::connect(wire::Membership::Client membership) {
  head_ = membership.castAs<wire::TaskMembership>();
  connection_ = std::make_shared<int>();
  is_busy_ = false;
  head_knows_closed_ = false;
  for (auto& [id, entry] : entries_) {
    entry.stamp.reset();
    entry.log_size = 0;
    entry.use = {};
  }
  tick();
}

void TaskReporter::disconnect() {
  // This may run on behalf of the connection that the capability keeps alive.
  if (head_ != nullptr) loop_.spawn("releasing the head", kj::evalLater([head = kj::mv(head_)] {}));
  head_ = nullptr;
  connection_ = nullptr;
  wake_waiter();
}

void TaskReporter::close() {
  is_closed_ = true;
  flush();
}

void TaskReporter::tick() {
  is_scan_due_ = !entries_.empty();
  flush();
}

kj::Promise<void> TaskReporter::drain() {
  if (head_ == nullptr || !has_urgent_update()) return kj::READY_NOW;
  auto progress = kj::newPromiseAndFulfiller<bool>();
  waiter_ = kj::mv(progress.fulfiller);
  auto timeout = loop_.timer().afterDelay(kAcknowledgmentTimeout).then([] { return false; });
  return progress.promise.exclusiveJoin(kj::mv(timeout)).then([this](bool has_progressed) {
    return has_progressed ? drain() : kj::Promise<void>(kj::READY_NOW);
  });
}

void TaskReporter::wake_waiter() {
  if (waiter_.get() == nullptr) return;
  waiter_->fulfill(true);
  waiter_ = nullptr;
}

bool TaskReporter::has_urgent_update() const {
  return is_closed_ != head_knows_closed_ ||
         std::any_of(entries_.begin(), entries_.end(),
                     [](const auto& one) { return one.second.is_urgent(); });
}

TaskUse TaskReporter::latest_use(const Entry& entry) {
  if (entry.result && entry.result->use.is_measured()) return entry.result->use;
  TaskUse use = read_use(entry.directory);
  double busy = 0;
  int measured = 0;
  for (unsigned slot : entry.gpus) {
    std::optional<GpuUse> gpu = recent_gpu_use(slot, entry.added);
    if (!gpu) continue;
    busy += gpu->busy;
    use.gpu_memory = std::max(use.gpu_memory, gpu->used);
    ++measured;
  }
  if (measured > 0) use.gpu_busy = busy / measured;
  return use;
}

// A log that cannot be read does not delay the task's result.
TaskReporter::Report TaskReporter::collect(const std::vector<Entry>& entries) {
  Report report;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    if (bytes >= kMaxReportBytes) {
      report.is_complete = false;
      break;
    }
    LogStamp known = entry.stamp.value_or(LogStamp());
    auto stamp = log_stamp(entry.directory);
    bool has_grown = stamp && *stamp != known;
    TaskUse use = latest_use(entry);
    if (!has_grown && entry.stamp && !entry.result && use.elapsed == entry.use.elapsed) continue;
    Status status{entry};
    status.entry.use = use;
    status.entry.stamp = known;
    if (has_grown) {
      if (auto tail = read_log_tail(entry.directory, entry.log_size)) {
        status.entry.stamp = *stamp;
        status.entry.log_size = std::max(entry.log_size, tail->size);
        status.log_tail = std::move(tail->bytes);
      }
    }
    bytes += kBytesPerStatus + status.log_tail.size();
    report.statuses.push_back(std::move(status));
  }
  return report;
}

void TaskReporter::flush() {
  if (head_ == nullptr || is_busy_ || (!is_scan_due_ && !has_urgent_update())) return;
  std::vector<Entry> due;
  for (const auto& [id, entry] : entries_) {
    if (is_scan_due_ || entry.is_urgent()) due.push_back(entry);
  }
  std::stable_partition(due.begin(), due.end(), [](const Entry& entry) { return entry.is_urgent(); });
  is_scan_due_ = false;
  is_busy_ = true;
  std::weak_ptr<int> connection = connection_;
  auto send_report = [this, connection](Report report) -> kj::Promise<void> {
    if (connection.expired()) return kj::READY_NOW;
    return send(std::move(report));
  };
  auto delay_retry = [this, connection](kj::Exception&&) -> kj::Promise<void> {
    if (connection.expired()) return kj::READY_NOW;
    return loop_.timer().afterDelay(kReportRetryDelay);
  };
  auto send_next = [this, connection] {
    if (connection.expired()) return;
    is_busy_ = false;
    flush();
  };
  auto collected = reader_.run<Report>([due = std::move(due)] { return collect(due); });
  loop_.spawn("reporting tasks",
              collected.then(kj::mv(send_report)).catch_(kj::mv(delay_retry)).then(kj::mv(send_next)));
}

kj::Promise<void> TaskReporter::send(Report report) {
  if (report.statuses.empty() && is_closed_ == head_knows_closed_) return kj::READY_NOW;
  auto request = KJ_ASSERT_NONNULL(head_).reportTasksRequest();
  request.setClosed(is_closed_);
  auto list = request.initTasks(static_cast<unsigned>(report.statuses.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    const Entry& entry = report.statuses[i].entry;
    auto to = list[i];
    entry.id.write(to.initKey());
    to.setPort(entry.port);
    to.setLogSize(entry.log_size);
    to.setLogTail(as_data(report.statuses[i].log_tail));
    if (entry.use.is_measured()) write_task_use(to.initUse(), entry.use);
    if (!entry.result) continue;
    to.setCause(entry.result->cause);
    to.setStatus(entry.result->status);
    to.setMessage(entry.result->message.c_str());
    to.setLastLines(as_data(entry.result->last_lines));
    to.setDurationMs(entry.result->duration_ms);
  }
  return request.send().ignoreResult().then(
      [this, connection = std::weak_ptr(connection_), closed = is_closed_, report = std::move(report)] {
        if (connection.expired()) return;
        head_knows_closed_ = closed;
        acknowledge(report);
      });
}

void TaskReporter::acknowledge(const Report& report) {
  for (const Status& status : report.statuses) {
    const Entry& sent = status.entry;
    if (sent.result) {
      entries_.erase(sent.id);
      on_acknowledged_(sent.id);
      continue;
    }
    Entry& entry = entries_.at(sent.id);
    entry.stamp = sent.stamp;
    entry.log_size = sent.log_size;
    entry.use = sent.use;
  }
  if (!report.is_complete) is_scan_due_ = true;
  wake_waiter();
}

}  // namespace troupe::node_tasks
