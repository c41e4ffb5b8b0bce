#include "actors/sweep/folder.h"

#include <fmt/core.h>
#include <sys/stat.h>

#include <cstdio>
#include <filesystem>
#include <fstream>

#include "actors/sweep/state/record.h"
#include "troupe/errors.h"

namespace troupe::sweep {

std::string folder_of(const std::string& folder, std::uint32_t trial) {
  char number[16];
  std::snprintf(number, sizeof number, "%04u", trial);
  return folder + "/trials/" + number;
}

std::string create_trial_directory(const std::string& folder, std::uint32_t trial) {
  std::string own = folder_of(folder, trial);
  std::string files = own + "/files";
  if (::mkdir(own.c_str(), 0777) != 0 || ::mkdir(files.c_str(), 0777) != 0)
    std::filesystem::create_directories(files);
  return own;
}

void write_file(const std::string& path, std::string_view text) {
  std::ofstream out(path, std::ios::binary);
  out << text;
  out.close();
  if (!out) throw_failure(system_error(errno, "cannot write " + path));
}

void amend_sweep(const std::string& folder, const Record& record) {
  RecordFile lock = lock_sweep(folder);
  RecordFile journal(journal_of(folder), kJournalKind, [](std::string_view) {});
  journal.add(encode_record(record));
  journal.sync();
}

void begin_sweep(const std::string& folder, const PlanSource& source, const std::vector<Record>& priors) {
  std::error_code error;
  std::filesystem::create_directories(folder, error);
  if (error)
    throw_failure(Error(ErrorKind::unavailable,
                        fmt::format("cannot create the directory {}: {}", folder, error.message())));
  if (std::filesystem::exists(journal_of(folder)))
    throw_failure(Error(ErrorKind::already_exists, fmt::format("{} already contains a sweep", folder)));
  RecordFile journal(journal_of(folder), kJournalKind, {});
  Record record;
  record.kind = Record::Kind::plan;
  record.source = source;
  journal.add(encode_record(record));
  for (const Record& prior : priors) journal.add(encode_record(prior));
  journal.sync();
}

std::string plan_record(const std::string& folder) {
  std::string out;
  RecordFollower(journal_of(folder), kJournalKind).poll([&](std::string_view text) {
    if (out.empty()) out = text;
  });
  if (out.empty())
    throw_failure(Error(ErrorKind::invalid_argument,
                        fmt::format("{} contains no sweep configuration; the sweep never started", folder)));
  return out;
}

RecordFile lock_sweep(const std::string& folder) {
  try {
    return {folder + "/driver", "troupe sweep driver 1", {}};
  } catch (const AlreadyExists&) {
    throw_failure(Error(ErrorKind::already_exists,
                        fmt::format("another program is running this sweep; check it with `troupe sweep "
                                    "status {0}`, or stop it with `troupe sweep stop {0}`",
                                    folder)));
  }
}

bool is_driven(const std::string& folder) {
  if (!std::filesystem::exists(folder + "/driver")) return false;
  try {
    (void)lock_sweep(folder);
    return false;
  } catch (const AlreadyExists&) {
    return true;
  }
}

bool ask_to_stop(const std::string& folder) {
  if (!is_driven(folder)) return false;
  std::ofstream(folder + "/stop") << "asked to stop\n";
  return true;
}

bool is_asked_to_stop(const std::string& folder) {
  std::error_code none;
  return std::filesystem::remove(folder + "/stop", none);
}

}  // namespace troupe::sweep
