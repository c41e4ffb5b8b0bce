#include "gcs/store/redis_process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <hiredis/hiredis.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <vector>

#include "core/base/log.h"
#include "gcs/store/redis_condition.h"
#include "gcs/store/redis_program.h"

namespace troupe::gcs {
namespace {

using Clock = std::chrono::steady_clock;

std::string random_password() {
  unsigned char bytes[24];
  std::string text;
  if (getrandom(bytes, sizeof bytes, 0) != static_cast<ssize_t>(sizeof bytes)) return text;
  for (unsigned char byte : bytes) {
    text += "0123456789abcdef"[byte >> 4];
    text += "0123456789abcdef"[byte & 15];
  }
  return text;
}

constexpr std::chrono::seconds kTellAgain{5};
constexpr unsigned long kLeastSpace = 1 << 20;

// The configuration holds the password, so it is private from its first byte on.
Result<void> write_private(const std::string& path, const std::string& text) {
  ::unlink(path.c_str());
  int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return system_error(errno, path);
  ssize_t written = ::write(fd, text.data(), text.size());
  int number = errno;
  ::close(fd);
  if (written != static_cast<ssize_t>(text.size())) return system_error(written < 0 ? number : ENOSPC, path);
  return {};
}

void pause_shortly() {
  timespec nap{0, 5'000'000};
  nanosleep(&nap, nullptr);
}

std::string last_lines(const std::string& path) {
  std::ifstream in(path);
  std::string all, line;
  while (std::getline(in, line)) {
    if (!line.empty()) all = all.size() > 600 ? line : all + (all.empty() ? "" : " | ") + line;
  }
  return all;
}

std::string why_it_ended(const std::string& directory, const std::string& checker) {
  std::ifstream in(directory + "/redis.log");
  for (std::string line; std::getline(in, line);) {
    std::size_t mark = line.find(" # ");  // of a warning
    auto has = [&](const char* words) { return line.find(words) != line.npos; };
    if (!has("FATAL AOF") && (mark == line.npos || !(has("append only file") || has("AOF") || has("RDB"))))
      continue;
    return fmt::format(
        "it cannot read the head's records (see {}/redis.log). Run `troupe restore --force`; or copy "
        "that directory and truncate the log at the corruption with `{} --fix "
        "{}/appendonlydir/appendonly.aof.manifest`; or remove it to start an empty cluster",
        directory, checker, directory);
  }
  return fmt::format(
      "{}; set TROUPE_REDIS_SERVER to another executable, or use a running server with --redis "
      "redis://host:port",
      last_lines(directory + "/redis.log"));
}

}  // namespace

Result<std::unique_ptr<RedisProcess>> RedisProcess::start(Options options) {
  ::signal(SIGPIPE, SIG_IGN);  // The server can exit while hiredis writes to it.
  std::unique_ptr<RedisProcess> process(new RedisProcess);
  process->options_ = std::move(options);
  if (auto ok = process->launch(); !ok) return ok.error();
  if (auto ok = process->wait_until_it_answers(); !ok) return ok.error();
  return process;
}

Result<void> RedisProcess::launch() {
  auto program = find_redis_program(options_.binary);
  if (!program) return program.error();
  checker_ = program->checker;
  std::string directory = std::filesystem::absolute(options_.directory).string();
  std::error_code bad;
  std::filesystem::create_directories(directory, bad);
  if (bad) return system_error(bad.value(), directory);
  if (chmod(directory.c_str(), 0700) != 0) return system_error(errno, directory);
  if (auto locked = lock_directory(); !locked) return locked;
  address_.unix_path = directory + "/redis.sock";
  std::string socket = address_.unix_path;
  if (socket.size() > 107) {
    if (!folder_) folder_.reset(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    if (!folder_) return system_error(errno, directory);
    socket = "redis.sock";  // the server works in that folder
    address_.unix_path = "/proc/self/fd/" + std::to_string(folder_.get()) + "/" + socket;
  }
  if (address_.password.empty()) address_.password = random_password();
  if (address_.password.empty()) return system_error(errno, "cannot generate a random password");
  ::unlink(address_.unix_path.c_str());
  auto quoted = [](const std::string& text) {
    std::string out = "\"";
    for (char c : text) out += c == '"' || c == '\\' ? std::string("\\") + c : std::string(1, c);
    return out + "\"";
  };
  std::string config = directory + "/redis.conf";
  std::string log = directory + "/redis.log";
  ::unlink(log.c_str());
  auto ok = write_private(
      config,
      "port 0\nunixsocket " + quoted(socket) + "\nunixsocketperm 700\ndir " + quoted(directory) +
          "\nrequirepass " + address_.password +
          "\nappendonly yes\nappendfsync always\nhz 1\nsave \"\"\ndaemonize no\nloglevel warning\nlogfile " +
          quoted(log) + "\nstop-writes-on-bgsave-error no\n" + program->settings);
  if (!ok) return ok;
  UniqueFd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  SpawnOptions spawn;  // It has its own group: Ctrl-C is for the head, which stops the server last.
  spawn.executable = program->path;
  spawn.arguments = {program->path, config};
  // Newer servers end when the locale of the head's user is not installed.
  spawn.environment = overlay_environment({"LC_ALL=C"}, {});
  spawn.fds = {{null.get(), 0}, {null.get(), 1}, {null.get(), 2}, {lock_.get(), 3}};
  spawn.closes_other_fds = true;
  // At once: what was acknowledged is on disk, and a server that ends in order removes the next one's socket.
  spawn.death_signal = SIGKILL;
  auto server = ChildProcess::spawn(spawn);
  if (!server) return server.error();
  server_.emplace(std::move(*server));
  return {};
}

Result<void> RedisProcess::lock_directory() {
  if (lock_) return {};
  std::string path = options_.directory + "/lock";
  UniqueFd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock) return system_error(errno, path);
  Clock::time_point deadline = Clock::now() + options_.patience;
  while (::flock(lock.get(), LOCK_EX | LOCK_NB) != 0) {
    if (Clock::now() > deadline) {
      return Error(ErrorKind::unavailable, fmt::format("the redis-server of an earlier head is still running "
                                                       "in {}; stop it, then start the head again",
                                                       options_.directory));
    }
    pause_shortly();
  }
  lock_ = std::move(lock);
  return {};
}

Result<void> RedisProcess::relaunch() {
  if (running()) return {};
  return launch();
}

Result<void> RedisProcess::wait_until_it_answers() {
  Clock::time_point deadline = Clock::now() + options_.patience, told = Clock::now();
  std::string trouble = "its socket was not created";
  std::uint64_t loaded = 0;
  while (Clock::now() < deadline) {
    if (!running()) {
      if (std::string disk = likely_cause(); !disk.empty()) {
        return Error(ErrorKind::resource_exhausted,
                     fmt::format("redis-server exited immediately: {}, or use another --state", disk));
      }
      return Error(ErrorKind::unavailable, fmt::format("redis-server exited immediately: {}",
                                                       why_it_ended(options_.directory, checker_)));
    }
    timeval limit{1, 0};
    redisContext* context = redisConnectUnixWithTimeout(address_.unix_path.c_str(), limit);
    if (context != nullptr && context->err == 0) {
      redisSetTimeout(context, limit);
      auto* auth = static_cast<redisReply*>(redisCommand(context, "AUTH %s", address_.password.c_str()));
      auto* pong = static_cast<redisReply*>(redisCommand(context, "PING"));
      bool good = pong != nullptr && pong->type == REDIS_REPLY_STATUS;
      if (pong != nullptr && pong->str != nullptr) trouble = pong->str;
      auto* info = good ? nullptr : static_cast<redisReply*>(redisCommand(context, "INFO persistence"));
      RedisCondition now = read_condition(info != nullptr && info->str != nullptr ? info->str : "");
      if (now.loading && now.loaded != std::exchange(loaded, now.loaded)) {
        if (Clock::now() > told + kTellAgain) {
          log(Level::info, "waiting for redis-server: " + now.progress());
          told = Clock::now();
        }
        deadline = Clock::now() + options_.patience;
      }
      if (info != nullptr) freeReplyObject(info);
      if (auth != nullptr) freeReplyObject(auth);
      if (pong != nullptr) freeReplyObject(pong);
      redisFree(context);
      if (good) return {};
    } else if (context != nullptr) {
      redisFree(context);
    }
    pause_shortly();
  }
  return Error(ErrorKind::unavailable, fmt::format("redis-server is not responding: {}; see {}/redis.log",
                                                   trouble, options_.directory));
}

// With appendfsync always the server ends when it cannot write.
std::string RedisProcess::likely_cause() const {
  struct statvfs disk{};
  if (::statvfs(options_.directory.c_str(), &disk) != 0) return "";
  if (disk.f_bavail * disk.f_bsize >= kLeastSpace) return "";
  return fmt::format("there is no space left on the disk of {}; free some space", options_.directory);
}

bool RedisProcess::running() {
  if (server_ && server_->poll()) server_.reset();
  return server_.has_value();
}

void RedisProcess::end(int signal, std::chrono::milliseconds patience) {
  if (!running()) return;
  server_->signal(signal);
  server_->wait_for(patience);
  server_.reset();
  lock_.reset();
}

// The server handles a signal only in its periodic task, which runs rarely to save CPU time while it is idle.
void RedisProcess::stop() {
  if (!running()) return;
  timeval limit{1, 0};
  redisContext* context = redisConnectUnixWithTimeout(address_.unix_path.c_str(), limit);
  if (context != nullptr && context->err == 0) {
    redisSetTimeout(context, limit);
    freeReplyObject(redisCommand(context, "AUTH %s", address_.password.c_str()));
    freeReplyObject(redisCommand(context, "SHUTDOWN"));
  }
  redisFree(context);
  end(SIGTERM, std::chrono::seconds(10));
}

void RedisProcess::kill() { end(SIGKILL, std::chrono::seconds(10)); }

RedisProcess::~RedisProcess() { stop(); }

}  // namespace troupe::gcs
