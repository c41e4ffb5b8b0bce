#include "runtime/process/own_cluster.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "core/config/cluster_file.h"
#include "core/config/home.h"
#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/worker/interpreter.h"

namespace troupe {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::seconds kStart{95};  // `troupe local` times out earlier.
constexpr std::chrono::minutes kShutdownTimeout{2};

bool is_refused() {
  return environment_value("TROUPE_LOCAL") == "0" || !environment_value("TROUPE_HEAD").empty() ||
         has_user_token();
}

// Returns whether the current cluster's head listened on a loopback address.
bool is_of_this_machine_alone() {
  auto directory = home();
  auto file = directory ? read_cluster_file(*directory) : Result<ClusterFile>(directory.error());
  return file && file->address.rfind("127.", 0) == 0 && file->address.find(',') == std::string::npos;
}

// A head from before the boot has certainly exited. A head that exited later may be about to be replaced.
bool is_from_before_the_boot() {
  auto directory = home();
  struct stat file{};
  if (!directory || ::stat((*directory + "/cluster").c_str(), &file) != 0) return false;
  std::ifstream in("/proc/stat");
  for (std::string key; in >> key; in.ignore(1 << 16, '\n')) {
    long long booted = 0;
    if (key == "btime" && in >> booted) return file.st_mtime < booted;
  }
  return false;
}

Result<std::string> command() {
  if (auto found = find_troupe_command()) return *found;
  return Error(ErrorKind::not_found,
               "no cluster is running, and the `troupe` command needed to start one was not found next to "
               "this program or in PATH: install it there, or set TROUPE_HEAD to the address of a cluster");
}

}  // namespace

std::optional<std::string> find_troupe_command() {
  std::error_code none;
  auto beside = std::filesystem::path(own_executable()).parent_path() / "troupe";
  if (interpreter() != nullptr) beside = interpreter()->troupe_command;
  if (std::filesystem::exists(beside, none)) return beside.string();
  auto found = find_program("troupe");
  return found ? std::optional(*found) : std::nullopt;
}

bool OwnCluster::is_needed() {
  if (is_refused()) return false;
  auto found = find_cluster();
  if (!found && found.error().kind == ErrorKind::not_found) return true;
  return is_from_before_the_boot() && is_of_this_machine_alone();
}

bool OwnCluster::is_needed_after_all() {
  if (is_refused() || !is_of_this_machine_alone()) return false;
  auto directory = home();
  auto file = directory ? read_cluster_file(*directory) : Result<ClusterFile>(directory.error());
  if (file) remove_cluster_file(*directory, file->head_pid);
  return true;
}

Result<std::unique_ptr<OwnCluster>> OwnCluster::launch(const std::vector<std::string>& options) {
  auto program = command();
  if (!program) return program.error();
  auto lifeline = open_pipe();
  auto output = open_pipe();
  if (!lifeline || !output) return lifeline ? output.error() : lifeline.error();
  SpawnOptions spawn{.executable = *program,
                     .arguments = {"troupe", "local"},
                     .environment = overlay_environment({}, {}),
                     .fds = {{lifeline->reader.get(), 0}, {output->writer.get(), 1}}};
  spawn.arguments.insert(spawn.arguments.end(), options.begin(), options.end());
  auto process = ChildProcess::spawn(spawn);
  if (!process) return process.error();
  output->writer.reset();
  std::unique_ptr<OwnCluster> cluster(
      new OwnCluster(std::move(*process), std::move(lifeline->writer), std::move(output->reader)));
  if (auto read = cluster->read_location(); !read) return read.error();
  return cluster;
}

Result<std::unique_ptr<OwnCluster>> OwnCluster::start(bool has_durable_classes) {
  auto cluster = has_durable_classes ? launch() : launch({kWithoutDurableState});
  if (!cluster) return cluster;
  (*cluster)->make_current();
  std::fprintf(stderr,
               "troupe: no cluster found; starting a local cluster that runs until this program exits\n");
  return cluster;
}

// The command prints TROUPE_HEAD=VALUE and TROUPE_TOKEN=VALUE as lines, or an error on standard error.
Result<void> OwnCluster::read_location() {
  std::string text;
  auto end = Clock::now() + kStart;
  while (text.empty() || text.find('\n', text.find('\n') + 1) == text.npos) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now()).count();
    pollfd wait{output_.get(), POLLIN, 0};
    int ready = ::poll(&wait, 1, static_cast<int>(std::max<long long>(left, 0)));
    if (ready < 0 && errno == EINTR) continue;
    char bytes[512];
    ssize_t n = ready > 0 ? ::read(output_.get(), bytes, sizeof bytes) : 0;
    if (n <= 0)
      return Error(ErrorKind::unavailable, "no cluster found, and a local cluster could not be started");
    text.append(bytes, static_cast<std::size_t>(n));
  }
  std::vector<std::string> lines = text::split(text, '\n');
  auto address = parse_address(lines[0].substr(lines[0].find('=') + 1));
  auto token = Token::parse(lines[1].substr(lines[1].find('=') + 1));
  if (!address || !token) return address ? token.error() : address.error();
  location_ = ClusterLocation{{*address}, *token, "the temporary cluster"};
  return {};
}

void OwnCluster::make_current() {
  is_current_ = true;
  ::setenv("TROUPE_HEAD", location().text().c_str(), 1);
  ::setenv("TROUPE_TOKEN", location().token.hex().c_str(), 1);
}

OwnCluster::~OwnCluster() {
  lifeline_.reset();
  process_.wait_for(kShutdownTimeout);
  if (!is_current_) return;
  ::unsetenv("TROUPE_HEAD");
  ::unsetenv("TROUPE_TOKEN");
}

}  // namespace troupe
