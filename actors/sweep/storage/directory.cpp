#include "actors/sweep/storage/directory.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <thread>

#include "actors/support/checked.h"
#include "actors/sweep/state/record.h"
#include "core/base/backoff.h"
#include "core/os/files.h"

namespace troupe::sweep {
namespace {

constexpr std::chrono::seconds kObserverTimeout{10};

[[noreturn]] void throw_cannot_create(const std::string& directory, const std::error_code& error) {
  throw_failure(Error(ErrorKind::unavailable,
                      fmt::format("cannot create the directory {}: {}", directory, error.message())));
}

}  // namespace

std::string trial_directory_of(const std::string& directory, std::uint32_t trial) {
  char number[16];
  std::snprintf(number, sizeof number, "%04u", trial);
  return directory + "/trials/" + number;
}

std::string create_trial_directory(const std::string& directory, std::uint32_t trial) {
  std::string own = trial_directory_of(directory, trial);
  std::string files = own + "/files";
  if (::mkdir(own.c_str(), 0777) != 0 || ::mkdir(files.c_str(), 0777) != 0)
    std::filesystem::create_directories(files);
  return own;
}

void write_file(const std::string& path, std::string_view text) {
  checked(replace_file(path, text, {.mode = kSharedFileMode, .syncs = false}));
}

void amend_sweep(const std::string& directory, const Record& record) {
  RecordFile lock = lock_sweep(directory);
  RecordFile journal(journal_of(directory), kJournalKind, [](std::string_view) {});
  journal.add(encode_record(record));
  journal.sync();
}

std::string claim_new_directory(const std::string& base) {
  std::error_code error;
  std::filesystem::create_directories(std::filesystem::absolute(base).parent_path(), error);
  if (error) throw_cannot_create(base, error);
  for (int number = 1;; ++number) {
    std::string directory = number == 1 ? base : fmt::format("{}-{}", base, number);
    if (std::filesystem::create_directory(directory, error)) return directory;
    if (error && error != std::errc::file_exists) throw_cannot_create(directory, error);
  }
}

void begin_sweep(const std::string& directory, const PlanSource& source, const std::vector<Record>& priors) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) throw_cannot_create(directory, error);
  auto refuse = [&](std::string_view) {
    throw_failure(Error(ErrorKind::already_exists, fmt::format("{} already contains a sweep", directory)));
  };
  if (std::filesystem::exists(journal_of(directory))) refuse("");
  RecordFile journal(journal_of(directory), kJournalKind, refuse);  // Another process may have been faster.
  Record record;
  record.kind = Record::Kind::plan;
  record.source = source;
  journal.add(encode_record(record));
  for (const Record& prior : priors) journal.add(encode_record(prior));
  journal.sync();
}

std::string plan_record(const std::string& directory) {
  std::string out;
  RecordFollower(journal_of(directory), kJournalKind).poll([&](std::string_view text) {
    if (out.empty()) out = text;
  });
  if (out.empty()) throw_invalid("{} contains no sweep configuration; the sweep never started", directory);
  return out;
}

std::string resume_command(const std::string& directory) {
  if (!read_plan(decode_record(plan_record(directory)).source).is_tuner)
    return "troupe sweep resume " + directory;
  return fmt::format("tune.Tuner.restore({}, trainable).fit()", quote_json(directory));
}

RecordFile lock_sweep(const std::string& directory) {
  auto deadline = std::chrono::steady_clock::now() + kObserverTimeout;
  Backoff backoff(std::chrono::milliseconds(1), std::chrono::milliseconds(8));
  for (;; std::this_thread::sleep_for(backoff.next())) {
    try {
      return {directory + "/driver", "troupe sweep driver 1", {}};
    } catch (const AlreadyExists&) {
      // The holder may be is_driven() in another program, which releases the lock at once.
      if (!is_driven(directory) && std::chrono::steady_clock::now() < deadline) continue;
      throw_failure(Error(ErrorKind::already_exists,
                          fmt::format("another program is running this sweep; check it with `troupe sweep "
                                      "status {0}`, or stop it with `troupe sweep stop {0}`",
                                      directory)));
    }
  }
}

// The lock is shared, so that observers do not take each other for a driver.
bool is_driven(const std::string& directory) {
  std::string path = directory + "/driver";
  int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  int error = file >= 0 && ::flock(file, LOCK_SH | LOCK_NB) == 0 ? 0 : errno;
  if (file >= 0) ::close(file);
  if (error != 0 && error != ENOENT && error != EWOULDBLOCK)
    throw_failure(system_error(error, "cannot check the lock " + path));
  return error == EWOULDBLOCK;
}

bool ask_to_stop(const std::string& directory) {
  if (!is_driven(directory)) return false;
  write_file(directory + "/stop", "asked to stop\n");
  return true;
}

bool is_asked_to_stop(const std::string& directory) {
  std::error_code none;
  return std::filesystem::remove(directory + "/stop", none);
}

}  // namespace troupe::sweep
