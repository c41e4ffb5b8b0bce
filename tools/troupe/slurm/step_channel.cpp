#include "tools/troupe/slurm/step_channel.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <thread>

#include "actors/support/checked.h"
#include "core/text/strings.h"
#include "tools/troupe/slurm/step_runner.h"

namespace troupe::tools {
namespace {

// The other nodes of a job start their tasks shortly after the first one, and the head may be restarting.
constexpr int kMaxStepConnections = 500;
constexpr std::chrono::seconds kStepNoticeDelay(10);
constexpr std::chrono::milliseconds kStepConnectDelay(100);
constexpr std::chrono::seconds kStepExitTimeout(5);

}  // namespace

StepChannel::StepChannel(std::uint32_t rank, std::string node)
    : rank_(rank),
      node_(std::move(node)),
      is_local_(environment_value("SLURMD_NODENAME") == node_),
      notice_time_(std::chrono::steady_clock::now() + kStepNoticeDelay) {
  connect();
}

void StepChannel::connect() {
  Pipe input = checked(open_pipe());
  Pipe output = checked(open_pipe());
  Pipe errors = checked(open_pipe());
  SpawnOptions options{"/proc/self/exe", {"srun", slurm::kRunnerArgument}, overlay_environment({}, {})};
  if (!is_local_)
    options.arguments = {"srun", kRelayArgument, environment_value("TROUPE_JOB"), std::to_string(rank_)};
  options.fds = {{input.reader.get(), 0}, {output.writer.get(), 1}, {errors.writer.get(), 2}};
  options.death_signal = SIGKILL;
  child_.emplace(checked(ChildProcess::spawn(options)));
  input_ = std::move(input.writer);
  output_ = std::move(output.reader);
  errors_ = std::move(errors.reader);
  for (const UniqueFd* pipe : {&input_, &output_, &errors_}) ::fcntl(pipe->get(), F_SETFL, O_NONBLOCK);
  messages_.clear();
}

void StepChannel::add_waits(std::vector<pollfd>& waits) const {
  waits.push_back({output_.get(), POLLIN, 0});
  waits.push_back({errors_.get(), POLLIN, 0});
  if (!pending_.empty()) waits.push_back({input_.get(), POLLOUT, 0});
}

std::vector<Frame> StepChannel::exchange() {
  write_pending(input_, pending_);
  if (output_ && !reader_.read_from(output_.get())) output_.reset();
  messages_ += read_chunk(errors_);
  std::vector<Frame> frames;
  while (std::optional<Frame> frame = reader_.next()) frames.push_back(std::move(*frame));
  has_answered_ = has_answered_ || !frames.empty();
  if (reader_.is_damaged()) {
    messages_ += "their runner has printed text that is not part of the protocol";
    fail();
  }
  if (!has_answered_ && std::chrono::steady_clock::now() >= notice_time_) {
    notice_time_ = std::chrono::steady_clock::time_point::max();
    fmt::print(stderr, "srun: waiting for node {}: {}\n", node_,
               messages_.empty() ? "it has not answered yet" : text::trim(messages_));
  }
  if (!output_ && !has_answered_ && !is_local_ && ++connections_ < kMaxStepConnections) {
    std::this_thread::sleep_for(kStepConnectDelay);
    connect();
  }
  return frames;
}

void StepChannel::fail() const {
  throw_failure(ErrorKind::unavailable,
                fmt::format("{} the tasks on node {}: {}", has_answered_ ? "lost" : "cannot start", node_,
                            messages_.empty() ? "their runner has exited" : text::trim(messages_)));
}

void StepChannel::finish() {
  input_.reset();
  if (child_) child_->wait_for(kStepExitTimeout);
}

int relay_to_runner(const std::string& job, const std::string& rank) {
  // The job's supervisor signals all of its processes, but the tasks must stay connected until they exit.
  block_step_signals();
  std::vector<std::string> words = {
      "troupe", "job", "exec", job, "--rank", rank, "--", "srun", slurm::kRunnerArgument};
  std::vector<char*> arguments(words.size() + 1);
  std::ranges::transform(words, arguments.begin(), [](std::string& word) { return word.data(); });
  ::execv("/proc/self/exe", arguments.data());
  int number = errno;
  throw_failure(system_error(number, "cannot run `troupe job exec`"));
}

}  // namespace troupe::tools
