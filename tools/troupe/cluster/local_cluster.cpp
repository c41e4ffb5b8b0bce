#include "tools/troupe/cluster/local_cluster.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "core/auth/tls_settings.h"
#include "core/blobs/blob_directory.h"
#include "core/config/find_cluster.h"
#include "core/config/kept_files.h"
#include "core/config/written_files.h"
#include "core/os/process_tree.h"
#include "tools/troupe/cluster/local_state.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

using Clock = std::chrono::steady_clock;
constexpr auto kStartPatience = std::chrono::seconds(90);
constexpr auto kEndPatience = std::chrono::seconds(10);
// The head waits much longer for a silent node. This sets how long callers wait for news of a dead worker.
constexpr const char* kHeartbeatTimeout = "5s";
constexpr int kLifeline = 3;
constexpr const char* kPrefix = "troupe-run-";

Token fresh_token() {
  auto token = Token::random();
  if (!token) throw Failed(token.error());
  return *token;
}

Token users_token() {
  auto token = cluster_token(true);
  if (!token) throw Failed(token.error());
  return token->claim().empty() ? *token : fresh_token();
}

std::string temporary() {
  const char* given = std::getenv("TMPDIR");
  return given != nullptr && *given == '/' ? given : "/tmp";
}

// The nodes' logs end with the cluster, so its kept files get a directory that can be named afterward.
std::string kept_files_of(const std::filesystem::path& folder) {
  auto kept = kept_files_directory();
  return kept ? *kept + "/" + folder.filename().string() : "";
}

void remove_folder(const std::filesystem::path& folder) {
  if (std::error_code ignored; keep_written_files_below(folder)) std::filesystem::remove_all(folder, ignored);
}

// Folders of runs that were killed before they could tidy up.
void remove_abandoned() {
  std::error_code bad;
  auto now = std::filesystem::file_time_type::clock::now();
  for (std::filesystem::directory_iterator at(temporary(), bad), end; !bad && at != end; at.increment(bad)) {
    std::string name = at->path().filename().string();
    std::error_code gone;
    if (name.rfind(kPrefix, 0) != 0 || !has_exited(std::atoi(name.c_str() + std::string(kPrefix).size())))
      continue;
    if (!is_own_directory(at->path()) || now - at->last_write_time(gone) < std::chrono::minutes(2)) continue;
    UniqueFd lock(::open((at->path() / "lock").c_str(), O_RDWR | O_CLOEXEC));
    if (lock && ::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) remove_folder(at->path());
  }
}

}  // namespace

LocalCluster::LocalCluster(int nodes, const std::vector<std::string>& node_arguments, State state)
    : state_(state), token_(state == State::current ? users_token() : fresh_token()) {
  remove_abandoned();
  // These describe another cluster.
  for (const char* name : {kTlsAuthorityVariable, kTlsCertificateVariable, kTlsKeyVariable}) ::unsetenv(name);
  folder_ = temporary() + "/" + kPrefix + std::to_string(::getpid()) + "-XXXXXX";
  if (::mkdtemp(folder_.data()) == nullptr)
    throw Failed(system_error(errno, "cannot create a directory in " + temporary()));
  try {
    lock_.reset(::open((folder_ + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!lock_) throw Failed(system_error(errno, "cannot write to " + folder_));
    ::flock(lock_.get(), LOCK_EX);
    auto pipe = open_pipe();
    if (!pipe) throw Failed(pipe.error());
    lifeline_end_ = std::move(pipe->reader);
    lifeline_ = std::move(pipe->writer);
    members_.reserve(static_cast<std::size_t>(nodes) + 1);
    address_ = await_line(start("head", prepare_head()), "head: listening on ");
    for (int i = 1; i <= nodes; ++i) {
      std::vector<std::string> arguments = {
          "node", "--head", address_, "--name", "n" + std::to_string(i), "--head-timeout", "0"};
      arguments.insert(arguments.end(), node_arguments.begin(), node_arguments.end());
      start("node-" + std::to_string(i), std::move(arguments));
    }
    for (std::size_t i = 1; i < members_.size(); ++i) await_line(members_[i], "node: joined ");
  } catch (...) {
    end();
    throw;
  }
}

LocalCluster::~LocalCluster() { end(); }

std::vector<std::string> LocalCluster::prepare_head() {
  std::vector<std::string> arguments = {"head", "--heartbeat-timeout", kHeartbeatTimeout};
  if (state_ == State::current) return arguments;
  Result<LocalState> kept =
      state_ == State::durable
          ? claim_local_state()
          : Error(ErrorKind::infeasible, "the program that has started it has no durable class");
  if (!kept) {
    arguments.emplace_back("--keep-nothing");
    if (state_ != State::forgotten)
      arguments.insert(arguments.end(), {"--refuse-durable", kept.error().message});
    return arguments;
  }
  state_lock_ = std::move(kept->lock);
  const std::string directory = std::filesystem::absolute(kept->directory);
  std::filesystem::create_directory_symlink(directory + "/journals", folder_ + "/journals");
  arguments.insert(arguments.end(), {"--keep-only-durable", "--state", directory});
  return arguments;
}

LocalCluster::Member& LocalCluster::start(const std::string& name, std::vector<std::string> arguments) {
  auto out = open_pipe();
  if (!out) throw Failed(out.error());
  UniqueFd err(
      ::open((folder_ + "/" + name + ".err").c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  UniqueFd null(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  SpawnOptions options;
  options.executable = own_executable();
  options.arguments = {"troupe"};
  options.arguments.insert(options.arguments.end(), arguments.begin(), arguments.end());
  options.arguments.insert(options.arguments.end(), {"--lifeline", std::to_string(kLifeline)});
  std::vector<std::string> own = {"TROUPE_TOKEN=" + token_.hex()};
  if (state_ != State::current) own.push_back("TROUPE_HOME=" + folder_);
  // The cluster is for a moment; models are the user's.
  if (auto blobs = blobs_path(); blobs) own.push_back("TROUPE_BLOBS=" + *blobs);
  own.push_back(std::string(kKeptFilesVariable) + "=" + kept_files_of(folder_));
  options.environment = overlay_environment(own, {"TROUPE_HEAD"});
  options.fds = {{null.get(), 0}, {out->writer.get(), 1}, {err.get(), 2}, {lifeline_end_.get(), kLifeline}};
  options.death_signal = SIGTERM;
  auto process = ChildProcess::spawn(options);
  if (!process) throw Failed(process.error());
  members_.push_back({name, std::move(*process), std::move(out->reader), ""});
  return members_.back();
}

std::string LocalCluster::await_line(Member& member, const std::string& start) {
  auto deadline = Clock::now() + kStartPatience;
  for (;;) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - Clock::now()).count();
    pollfd wait{member.out.get(), POLLIN, 0};
    int ready = left > 0 ? ::poll(&wait, 1, static_cast<int>(left)) : 0;
    if (ready < 0 && errno == EINTR) continue;
    char bytes[512];
    ssize_t n = ready > 0 ? ::read(member.out.get(), bytes, sizeof bytes) : -1;
    if (ready == 0)
      throw Failed("the local " + member.name + " did not start in time" + last_words(member.name));
    if (n <= 0) throw Failed("the local " + member.name + " could not start" + last_words(member.name));
    member.line.append(bytes, static_cast<std::size_t>(n));
    auto at = member.line.find(start);
    auto end = at == member.line.npos ? at : member.line.find('\n', at);
    if (end != member.line.npos) return member.line.substr(at + start.size(), end - at - start.size());
  }
}

std::string LocalCluster::last_words(const std::string& name) const {
  std::ifstream in(folder_ + "/" + name + ".err");
  std::string last;
  for (std::string line; std::getline(in, line);) {
    if (!line.empty()) last = line;
  }
  return last.empty() ? "" : ": " + last;
}

std::vector<pid_t> LocalCluster::pids() const {
  std::vector<pid_t> out;
  for (const auto& member : members_) {
    if (member.process.pid() > 0) out.push_back(member.process.pid());
  }
  return out;
}

bool LocalCluster::ended(pid_t pid, int wait_status) {
  for (auto& member : members_) {
    if (member.process.pid() != pid) continue;
    member.process.release();
    std::fprintf(stderr, "troupe run: the local %s %s%s\n", member.name.c_str(),
                 describe_exit(wait_status).c_str(), last_words(member.name).c_str());
    return true;
  }
  return false;
}

bool LocalCluster::can_go_on() const {
  bool head = false, node = false;
  for (const auto& member : members_) (member.name == "head" ? head : node) |= member.process.pid() > 0;
  return head && node;
}

void LocalCluster::end() {
  for (pid_t pid : pids()) ::kill(pid, SIGTERM);
  lifeline_.reset();
  auto deadline = Clock::now() + kEndPatience;
  for (auto& member : members_) {
    if (member.process.pid() > 0) member.process.wait_for(deadline - Clock::now());
  }
  members_.clear();
  kill_children_except({});
  remove_folder(folder_);
  if (std::string kept = kept_files_of(folder_); ::access(kept.c_str(), F_OK) == 0)
    std::fprintf(stderr, "troupe: the files written to temporary directories are kept in %s\n", kept.c_str());
}

}  // namespace troupe::tools
