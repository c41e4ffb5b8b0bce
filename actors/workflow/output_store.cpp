#include "actors/workflow/output_store.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "actors/support/checked.h"
#include "actors/workflow/file_view.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::workflow {
namespace {

namespace fs = std::filesystem;

constexpr const char* kPartialVersion = "partial";

std::string resolved(const std::string& path) { return FileView().aliases_of(path).back(); }

std::vector<fs::path> entries_of(const fs::path& directory) {
  std::error_code missing;
  return {fs::directory_iterator(directory, missing), {}};
}

std::vector<fs::path> newest_first(std::vector<fs::path> versions) {
  std::multimap<std::int64_t, fs::path, std::greater<>> sorted;
  for (fs::path& version : versions) sorted.emplace(modification_time(version), std::move(version));
  versions.clear();
  for (auto& entry : sorted) versions.push_back(std::move(entry.second));
  return versions;
}

std::uintmax_t size_of_tree(const fs::path& path) {
  std::error_code failure;
  fs::file_status status = fs::symlink_status(path, failure);
  std::uintmax_t size = fs::is_regular_file(status) ? fs::file_size(path, failure) : 0;
  if (!fs::is_directory(status)) return failure ? 0 : size;
  for (const fs::path& entry : entries_of(path)) size += size_of_tree(entry);
  return size;
}

void remove_entirely(const fs::path& path) {
  node_tasks::remove_tree(path);
  fs::remove_all(path);  // It reports why anything has remained.
}

// Returns false, and does nothing, if the move would have to copy more than the limit.
bool move_tree(const fs::path& from, const fs::path& to, std::uintmax_t max_copied_bytes) {
  std::error_code failure;
  fs::rename(from, to, failure);
  if (!failure) return true;
  if (failure != std::errc::cross_device_link) throw fs::filesystem_error("cannot move", from, failure);
  if (size_of_tree(from) > max_copied_bytes) return false;
  fs::copy(from, to, fs::copy_options::recursive | fs::copy_options::copy_symlinks);
  remove_entirely(from);
  return true;
}

// The directory `from` remains, because it may be a mount point or have special permissions.
bool move_entries(const fs::path& from, const fs::path& to, std::uintmax_t max_copied_bytes) {
  fs::create_directory(to);
  bool may_copy = size_of_tree(from) <= max_copied_bytes;
  return std::ranges::all_of(entries_of(from), [&](const fs::path& entry) {
    return move_tree(entry, to / entry.filename(), may_copy ? max_copied_bytes : 0);
  });
}

bool holds_nothing(const std::string& path) {
  return !fs::exists(path) || (fs::is_directory(path) && fs::is_empty(path));
}

bool has_made_link(const StepRecord& record, const std::string& output) {
  if (!record.digests) return !record.prepared.contains(output);
  auto digest = record.digests->find(output);
  return digest != record.digests->end() && digest->second.starts_with(kLinkDigest);
}

}  // namespace

bool is_present(const std::string& path) {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(path, ignored));
}

void remove_output(const std::string& path, bool is_prepared) {
  std::string place = is_prepared ? resolved(path) : path;
  if (!is_prepared || !fs::is_directory(place)) return remove_entirely(place);
  for (const fs::path& entry : entries_of(place)) remove_entirely(entry);
}

fs::path OutputStore::versions_of(const std::string& output) const {
  return workflow_.state_directory() / "previous" /
         fmt::format("{}-{}", name_in(output).substr(0, 200), digest_of_text(output).substr(0, 12));
}

Values OutputStore::find_prepared(const std::vector<std::string>& outputs, bool adopts) const {
  Values prepared;
  for (const std::string& output : outputs) {
    std::string path = workflow_.path_of(output);
    if (!is_present(path)) continue;
    const StepRecord* writer = history_.writer_of(output);
    std::string link = fs::is_symlink(path) ? fs::read_symlink(path) : "";
    bool was_prepared = writer != nullptr && writer->prepared.contains(output) &&
                        writer->prepared.at(output) == link && (!link.empty() || fs::is_directory(path));
    if (!was_prepared && writer != nullptr && (link.empty() || has_made_link(*writer, output))) continue;
    if (link.empty() && !was_prepared && !history_.writers.inside(output).empty() && holds_nothing(path))
      continue;
    std::string place = resolved(path);
    bool is_safe =
        !overlap(place, resolved(workflow_.file)) && !overlap(place, resolved(workflow_.state_directory()));
    auto leads_to_result = [&] {
      return adopts || history_.good_outputs.contains({output, digests_.of_output(path, true).digest});
    };
    if (is_safe && (was_prepared || holds_nothing(path) || (!link.empty() && leads_to_result()))) {
      prepared[output] = link;
    } else if (!adopts) {
      throw_failure(ErrorKind::already_exists,
                    fmt::format("the output {} exists{}, but this workflow has not created it; remove it, "
                                "choose another path, or accept it with --adopt",
                                output, link.empty() ? "" : " as a link to " + link));
    }
  }
  return prepared;
}

bool OutputStore::is_in_place(const std::string& output, const std::string& digest) const {
  return digests_.of_output(workflow_.path_of(output), !digest.starts_with(kLinkDigest)).digest == digest;
}

bool OutputStore::is_from_job(const std::string& output) const {
  const StepRecord* writer = history_.writer_of(output);
  Values last = writer == nullptr ? Values() : writer->digests.value_or(Values());
  return std::ranges::any_of(std::array{false, true}, [&](bool follows_link) {
    std::string digest = digests_.of_output(workflow_.path_of(output), follows_link).digest;
    return !digest.empty() && (history_.good_outputs.contains({output, digest}) || last[output] == digest);
  });
}

// A version is a directory that is named after the digest, and contains the output.
bool OutputStore::has(const std::string& output, const std::string& digest) const {
  return is_present(versions_of(output) / digest_of_text(digest) / name_in(output));
}

std::string OutputStore::set_aside(const std::string& output, bool is_prepared, bool may_delete) {
  std::string path = workflow_.path_of(output);
  fs::create_directories(parent_of(path));
  digests_.forget(path);
  if (is_prepared ? holds_nothing(path) : !is_present(path)) return "";
  const StepRecord* writer = history_.writer_of(output);
  bool is_partial = writer != nullptr && writer->state != StepState::succeeded &&
                    std::ranges::count(writer->outputs, output) > 0;
  fs::path version =
      versions_of(output) /
      (is_partial ? kPartialVersion : digest_of_text(digests_.of_output(path, is_prepared).digest));
  std::string note;
  if (!is_prepared && fs::is_symlink(path)) note = "it removes the link " + output;
  if (is_partial && fs::is_directory(path) && !fs::is_empty(path))
    note = fmt::format("it starts without the partial output {}, which is now in {}", output,
                       workflow_.shortened(version));
  remove_entirely(version);
  fs::create_directories(version);
  std::string place = is_prepared ? resolved(path) : path;
  auto move = is_prepared && fs::is_directory(place) ? move_entries : move_tree;
  if (move(place, version / name_in(output), may_delete ? workflow_.keep_bytes : UINTMAX_MAX)) return note;
  remove_entirely(version);
  remove_output(path, is_prepared);
  return fmt::format("it deletes the output {}, which is on another file system and larger than keep_size",
                     output);
}

void OutputStore::bring_back(const std::string& output, const std::string& digest, bool is_prepared) {
  fs::path version = versions_of(output) / digest_of_text(digest);
  std::string place = is_prepared ? resolved(workflow_.path_of(output)) : workflow_.path_of(output);
  auto move = fs::is_directory(place) && digest.starts_with("directory") ? move_entries : move_tree;
  move(version / name_in(output), place, UINTMAX_MAX);
  remove_entirely(version);
}

fs::path OutputStore::last_good_version(const std::string& output) const {
  std::set<std::string> names;
  for (auto at = history_.good_outputs.lower_bound({output, ""});
       at != history_.good_outputs.end() && at->first == output; ++at)
    names.insert(digest_of_text(at->second));
  for (const fs::path& version : newest_first(entries_of(versions_of(output)))) {
    // The results of release 0.3 have no digests.
    if (names.empty() ? version.filename() != kPartialVersion : names.contains(version.filename()))
      return version;
  }
  return {};
}

void OutputStore::limit_versions(const std::string& output) {
  fs::path last_good = workflow_.keep_versions == 0 ? fs::path() : last_good_version(output);
  std::size_t kept = last_good.empty() ? 0 : 1;
  for (const fs::path& version : newest_first(entries_of(versions_of(output)))) {
    bool is_extra =
        version == last_good || (version.filename() == kPartialVersion && workflow_.keep_versions > 0);
    if (!is_extra && ++kept > workflow_.keep_versions) remove_entirely(version);
  }
}

void OutputStore::limit_size(const std::function<void(const std::string& version)>& on_deleted) {
  std::vector<fs::path> versions;
  for (const fs::path& output : entries_of(workflow_.state_directory() / "previous")) {
    std::ranges::move(entries_of(output), std::back_inserter(versions));
  }
  // Release 0.3 has saved its outputs in STEP/NUMBER, and no record tells which of them are good.
  std::erase_if(versions, [digest_size = digest_of_text("").size()](const fs::path& version) {
    return version.filename() != kPartialVersion && version.filename().native().size() != digest_size;
  });
  std::set<std::string> outputs;
  for (const auto& entry : history_.writers.entries()) outputs.insert(entry.first);
  for (const auto& entry : history_.good_outputs) outputs.insert(entry.first);
  std::set<fs::path> last_good;
  for (const std::string& output : outputs) last_good.insert(last_good_version(output));
  std::uintmax_t total = 0;
  for (const fs::path& version : newest_first(std::move(versions))) {
    // The user has a day to take back what a run has moved away.
    bool is_recent = fs::last_write_time(version) > fs::file_time_type::clock::now() - std::chrono::hours(24);
    bool is_only_copy = is_recent && entries_of(version.parent_path()).size() == 1;
    if (last_good.contains(version) || is_only_copy) continue;
    std::uintmax_t size = size_of_tree(version);
    if (total + size > workflow_.keep_bytes) {
      remove_entirely(version);
      on_deleted(workflow_.shortened(version));
    } else {
      total += size;
    }
  }
}

}  // namespace troupe::workflow
