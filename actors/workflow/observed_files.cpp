#include "actors/workflow/observed_files.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "actors/workflow/attempt.h"
#include "actors/workflow/dependencies.h"
#include "actors/workflow/evidence.h"
#include "actors/workflow/output_store.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

using observation::Access;
using observation::version_of;

constexpr std::string_view kVersionDigest = "version ";  // It stands for a size and a modification time.
constexpr std::int64_t kMaxHashedSize = 256 << 20;
constexpr std::size_t kMaxAdditions = 10'000;
constexpr std::size_t kMaxWarnings = 10;

std::optional<std::string> subject_of(const std::string& part, std::string_view kind) {
  return part.starts_with(kind) ? std::optional(part.substr(kind.size())) : std::nullopt;
}

std::optional<std::string> path_in(const std::string& part) {
  for (std::string_view kind : {kInputPart, kPresencePart, kListingPart, kLinkPart}) {
    if (part.starts_with(kind)) return part.substr(kind.size());
  }
  return std::nullopt;
}

// A restored output has moved here, which only its change time shows.
std::int64_t arrival_time(const std::string& path, bool is_output) {
  struct statx status{};
  ::statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BTIME | STATX_CTIME, &status);
  const auto& time = is_output ? status.stx_ctime : status.stx_btime;
  return time.tv_sec * 1'000'000'000 + time.tv_nsec;
}

}  // namespace

class ObservedFiles::Reviewer {
 public:
  Reviewer(ObservedFiles& owner, std::size_t index, const observation::Accesses& accesses,
           const Observation& known, const Evidence& evidence, std::int64_t started)
      : owner_(owner),
        workflow_(owner.workflow_),
        index_(index),
        step_(workflow_.steps[index]),
        accesses_(accesses),
        known_(known),
        evidence_(evidence),
        started_(started) {}

  JobReview run() && {
    for (const std::string& program : accesses_.unobserved_programs())
      warn(program, fmt::format("the files that the program {0} reads are not tracked, because it cannot be "
                                "observed, as happens if it is linked statically; list them under inputs, "
                                "and add {0} to untracked",
                                program));
    // Sorted paths are quicker to examine and to insert, and give the same warnings each time.
    std::vector<std::pair<std::string_view, const Access*>> files;
    files.reserve(accesses_.files().size());
    for (const auto& [real, access] : accesses_.files()) files.emplace_back(real, &access);
    std::ranges::sort(files);
    for (const auto& [path, access] : files) {
      if (std::string real(path); owner_.scope_.contains(real) && stands_for_file(real, *access))
        add(real, owner_.named_path(real), *access);
    }
    if (known_.contains(kResumedPart)) found_.observation.insert(known_.begin(), known_.end());
    found_.observation.erase(kResumedPart);
    return std::move(found_);
  }

 private:
  void set(std::string_view kind, const std::string& path, std::string digest) {
    found_.observation.insert_or_assign(found_.observation.end(),
                                        std::string(kind) + workflow_.shortened(path), std::move(digest));
  }
  void warn(const std::string& path, const std::string& warning) {
    if (++warnings_ <= kMaxWarnings) found_.observation[std::string(kWarningPart) + warning] = path;
  }
  void note_change(const std::string& name, bool is_output) {
    if (!found_.stale_reason.empty() && found_.changed_file.empty()) return;
    found_.stale_reason = input_part(text::one_line(name, 2000)) + " changed while the step was running";
    found_.changed_file = is_output ? "" : name;
  }
  bool has_ancestor(const std::string& real, bool Access::* property) const {
    auto parent = accesses_.files().find(parent_of(real));
    return parent != accesses_.files().end() && parent->second.*property;
  }

  // What a step finds in a directory that it has created or renamed is its own work.
  bool is_in_own_directory(const std::string& real) {
    std::string parent = parent_of(real);
    if (parent.empty()) return false;
    if (auto known = own_directories_.find(parent); known != own_directories_.end()) return known->second;
    bool is_own = has_ancestor(real, &Access::is_created) || is_in_own_directory(parent);
    return own_directories_[parent] = is_own;
  }

  bool is_own_work(const std::string& real) const {
    auto found = accesses_.files().find(real);
    return (found != accesses_.files().end() && found->second.is_written) ||
           (real.size() > 1 && is_own_work(parent_of(real)));
  }

  // A file is tracked under the name that the job has used, unless the job itself has made a link on the way.
  bool stands_for_file(const std::string& real, const Access& access) {
    if (access.is_named) return !access.has_links || access.is_written || !is_own_work(real);
    return !access.is_written && std::ranges::any_of(access.names, [&](const std::string& name) {
      return (is_own_work(name) || !owner_.scope_.contains(name)) && !is_untracked(owner_.named_path(name));
    });
  }

  std::string alias_of_entry(const std::string& path) {
    if (workflow_.producers.entries().contains(path)) return path;
    auto [directory, is_new] = aliases_.try_emplace(parent_of(path));
    if (is_new) directory->second = owner_.output_alias(directory->first);
    return join_path(directory->second, name_in(path));
  }

  bool is_untracked(const std::string& path) {
    for (const std::string& pattern : workflow_.untracked.patterns) {
      if (!covers(pattern, path)) continue;
      set(kUntrackedPart, pattern, "set");
      return true;
    }
    return false;
  }

  void add(const std::string& real, const std::string& path, const Access& access) {
    // A job may have read a million files, so each gets a single system call.
    struct stat status{};
    bool exists = ::lstat(path.c_str(), &status) == 0;
    std::string alias = S_ISLNK(status.st_mode) ? owner_.output_alias(path) : alias_of_entry(path);
    if (S_ISLNK(status.st_mode)) exists = ::stat(path.c_str(), &status) == 0;
    const auto* output = workflow_.producers.containing(alias);
    if ((output != nullptr && output->second == index_) || is_untracked(path) || is_in_own_directory(real))
      return;
    std::string name = workflow_.shortened(path);
    if (access.is_written) return add_written(path, alias, access);
    auto contains_path = [&](const std::string& input) { return is_within(path, workflow_.path_of(input)); };
    bool is_tracked = evidence_.inputs.contains(name) || std::ranges::any_of(step_.inputs, contains_path);
    if (access.version && (path.ends_with(".py") || path.ends_with(".sh") || (status.st_mode & S_IXUSR) != 0))
      add_variables(path);
    if (is_tracked && !owner_.is_added_to_output(alias)) return;
    if (output != nullptr && !add_needs(output->first, "")) {
      if (access.version)
        warn(name, fmt::format("the path {} is not tracked; the step {} writes it, but not before this step",
                               name, workflow_.steps[output->second].name));
      return;
    }
    // The job has looked for a directory that other steps were still going to fill.
    if (output == nullptr && access.was_missed && owner_.takes_all_outputs(index_, path) &&
        add_needs(alias, "listed") && exists)
      note_change(name, true);
    bool has_producer =
        output != nullptr ||
        (!access.is_listed && workflow_.producers.inside(alias).empty() && add_needs(alias, ""));
    bool is_in_project = has_producer || is_within(path, workflow_.directory());
    if (access.link_hash) add_link(path, *access.link_hash, is_in_project, has_producer);
    if (access.version)
      return add_read(path, exists ? &status : nullptr, *access.version, is_in_project, has_producer);
    if (access.is_listed && (is_in_project || !is_within(workflow_.directory(), path)))
      return add_listing(path);
    if (access.was_found && is_in_project && workflow_.producers.inside(alias).empty() &&
        (!*access.was_found || !has_ancestor(real, &Access::is_listed)))
      add_presence(path, *access.was_found, has_producer);
  }

  void add_written(const std::string& path, const std::string& alias, const Access& access) {
    if (!is_present(path)) return;
    std::string name = workflow_.shortened(path);
    if (owner_.is_added_to_output(alias)) {
      set(kPresencePart, path, "present");
      return warn(name,
                  fmt::format("the file {} is not tracked; the step adds it to the output of the step "
                              "{}, so write it elsewhere or add it to untracked",
                              name, workflow_.steps[workflow_.producers.containing(alias)->second].name));
    }
    if (!is_within(path, workflow_.directory()) || evidence_.inputs.contains(name)) return;
    set(kWrittenPart, path, "");
    if (access.is_read_first) warn_of_own_file(name);
  }

  void warn_of_own_file(const std::string& name) {
    warn(name, fmt::format("the file {} is not tracked; the step writes it and reads it in its next job, so "
                           "add it to outputs or untracked",
                           name));
  }

  void add_read(const std::string& path, const struct stat* status, std::uint64_t version, bool is_in_project,
                bool has_producer) {
    std::string name = workflow_.shortened(path);
    bool is_shared = is_in_project || observation::is_source_file(path);  // Other files may be on one node.
    if (is_shared && (status == nullptr || version_of(*status) != version)) note_change(name, has_producer);
    if (status == nullptr) return;
    set(kInputPart, path,
        owner_.digest_of(path, *status, has_producer || (is_shared && status->st_size <= kMaxHashedSize)));
    if (!known_.contains(std::string(kWrittenPart) + name)) return;
    set(kWrittenPart, path, "");
    warn_of_own_file(name);
  }

  void add_link(const std::string& path, std::uint64_t hash, bool is_in_project, bool has_producer) {
    std::string name = workflow_.shortened(path);
    std::string digest = owner_.present_digest(index_, std::string(kLinkPart) + name, "");
    if (is_in_project && digest != std::to_string(hash)) note_change(name, has_producer);
    set(kLinkPart, path, std::move(digest));
  }

  void add_presence(const std::string& path, bool was_found, bool has_producer) {
    std::string name = workflow_.shortened(path);
    std::error_code ignored;
    bool has_changed = was_found ? !is_present(path) : std::filesystem::exists(path, ignored);
    if (has_changed && owner_.counts(index_, path, true)) note_change(name, has_producer);
    set(kPresencePart, path, is_present(path) ? "present" : "");
  }

  void add_listing(const std::string& path) {
    // The shell lists a directory for a pattern, whose matches are inputs already.
    auto is_for_pattern = [&](const std::string& pattern) { return fixed_directory_of(pattern) == path; };
    if (std::ranges::any_of(evidence_.patterns, is_for_pattern)) return;
    bool takes_all = owner_.takes_all_outputs(index_, path);
    if (takes_all) add_needs(owner_.output_alias(path), "listed");
    std::string name = workflow_.shortened(path);
    std::string entries = owner_.present_digest(index_, std::string(kListingPart) + name, "");
    set(kListingPart, path, entries);
    if (modification_time(path) <= started_) return;
    for (const std::string& entry : text::split(entries, '/')) {
      std::string inner = join_path(path, entry);
      bool is_output = !workflow_.producers.overlapping(owner_.output_alias(inner)).empty();
      if (!entry.empty() && arrival_time(inner, is_output) > started_ &&
          !owner_.has_written(accesses_, inner) && owner_.counts(index_, inner, takes_all))
        note_change(name, is_output);
    }
  }

  // Returns whether some step that this one may wait for produces the path.
  bool add_needs(const std::string& path, const char* use) {
    if (found_.observation.contains(std::string(kNeedPart) + workflow_.shortened(path))) return true;
    bool has_producer = false;
    for (std::size_t producer : producers_of(workflow_, path, *use != 0)) {
      if (!owner_.may_need(index_, producer)) continue;
      has_producer = true;
      bool is_new = !depends_on(workflow_, index_, producer);
      if (is_new || step_.observed_needs.contains(workflow_.steps[producer].name))
        found_.producers.insert(producer);
      found_.has_learned |= is_new && !known_.contains(std::string(kNeedPart) + workflow_.shortened(path));
    }
    if (has_producer) set(kNeedPart, path, use);
    return has_producer;
  }

  void add_variables(const std::string& path) {
    for (const std::string& name : owner_.finder_.variables_of(path)) {
      std::string part = std::string(kVariablePart) + name;
      auto known = known_.find(part);
      found_.observation[part] =
          known != known_.end() ? known->second : owner_.present_digest(index_, part, "");
      if (known != known_.end() || !workflow_.parameters.contains(name) || found_.observation[part].empty() ||
          evidence_.fingerprint.contains(std::string(kParameterPart) + name))
        continue;
      found_.stale_reason = fmt::format("{} uses the parameter {}, which the job did not have",
                                        text::one_line(workflow_.shortened(path), 2000), name);
      found_.changed_file.clear();
      found_.has_learned = true;
    }
  }

  ObservedFiles& owner_;
  const Workflow& workflow_;
  std::size_t index_;
  const Step& step_;
  const observation::Accesses& accesses_;
  const Observation& known_;
  const Evidence& evidence_;
  std::int64_t started_;
  std::unordered_map<std::string, bool> own_directories_;
  std::unordered_map<std::string, std::string> aliases_;  // Of directories.
  std::size_t warnings_ = 0;
  JobReview found_;
};

ObservedFiles::ObservedFiles(const Workflow& workflow, const History& history, NameFinder& finder,
                             Digests& digests)
    : workflow_(workflow),
      finder_(finder),
      digests_(digests),
      real_directory_(FileView().aliases_of(workflow.directory()).back()),
      scope_(real_directory_) {
  for (const auto& [path, step] : history.added) note_addition(workflow.path_of(path), step);
}

std::string ObservedFiles::named_path(const std::string& real) const {
  if (!is_within(real, real_directory_) || real_directory_ == workflow_.directory()) return real;
  return workflow_.path_of("./" + real.substr(real_directory_.size()));
}

// Returns the name under which the path is in an output, or else the path without links.
std::string ObservedFiles::output_alias(const std::string& path) {
  std::vector<std::string> aliases = finder_.files().aliases_of(path);
  auto is_in_output = [this](const std::string& alias) {
    return workflow_.producers.containing(alias) != nullptr;
  };
  auto found = std::ranges::find_if(aliases, is_in_output);
  return found != aliases.end() ? *found : named_path(aliases.back());
}

bool ObservedFiles::has_written(const observation::Accesses& accesses, const std::string& path) const {
  return std::ranges::any_of(std::array{path, join_path(real_directory_, workflow_.shortened(path))},
                             [&](const std::string& name) {
                               auto found = accesses.files().find(name);
                               return found != accesses.files().end() && found->second.is_written;
                             });
}

void ObservedFiles::note_addition(const std::string& path, const std::string& step) {
  added_[path] = step;
  added_names_.insert(name_in(path));
}

bool ObservedFiles::is_added_to_output(const std::string& path) {
  if (!added_names_.contains(name_in(path))) return false;
  std::string directory = output_alias(parent_of(path));
  const auto* output = workflow_.producers.containing(directory);
  auto adder = added_.find(join_path(directory, name_in(path)));
  return output != nullptr && adder != added_.end() && adder->second != workflow_.steps[output->second].name;
}

const observation::Accesses* ObservedFiles::follow(const std::string& step, const std::string& job_name) {
  observation::Accesses& accesses = jobs_[job_name];
  bool has_log = false;
  for (const std::string& log : access_logs(attempt_file(workflow_, job_name))) has_log |= accesses.read(log);
  std::size_t count = 0;
  for (const auto& [real, access] : accesses.files()) {
    if (!access.is_created || !scope_.contains(real)) continue;
    auto parent = accesses.files().find(parent_of(real));
    if (parent != accesses.files().end() && parent->second.is_created) continue;
    std::string path = join_path(output_alias(parent_of(named_path(real))), name_in(real));
    const auto* output = workflow_.producers.containing(path);
    bool is_addition = output != nullptr
                           ? workflow_.steps[output->second].name != step && output->first != path
                           : is_within(path, workflow_.directory());
    if (is_addition && text::is_utf8(path) && is_present(path) && ++count <= kMaxAdditions)
      note_addition(path, step);
  }
  return has_log ? &accesses : nullptr;
}

void ObservedFiles::settle_additions(const std::string& step, StepRecord& record) {
  std::erase_if(added_, [&](const auto& entry) {
    const std::string& path = entry.first;
    auto contains_path = [&](const std::string& output) {
      return is_within(path, workflow_.path_of(output));
    };
    bool is_in_output = std::ranges::any_of(record.outputs, contains_path);
    if ((!is_in_output && entry.second != step) || !is_present(path)) return false;
    bool is_reclaimed = is_in_output && has_written(jobs_[record.job_name], path);
    if (is_reclaimed) record.reclaimed.insert(workflow_.shortened(path));
    if (!is_in_output) record.added.insert(workflow_.shortened(path));
    return is_reclaimed;
  });
}

JobReview ObservedFiles::review(std::size_t step, const observation::Accesses& accesses,
                                const Observation& known, const Evidence& evidence, std::int64_t started) {
  return Reviewer(*this, step, accesses, known, evidence, started).run();
}

bool ObservedFiles::may_need(std::size_t step, std::size_t other) const {
  return group_of(workflow_.steps[step].name) != group_of(workflow_.steps[other].name) &&
         !depends_on(workflow_, other, step);
}

// Steps that only write side by side must not wait for each other.
bool ObservedFiles::takes_all_outputs(std::size_t step, const std::string& directory) const {
  auto is_inside = [&](const std::string& output) { return is_within(workflow_.path_of(output), directory); };
  return !is_within(workflow_.directory(), directory) &&
         std::ranges::none_of(workflow_.steps[step].outputs, is_inside);
}

// Returns whether the step would find the path, if it exists, in a run from nothing.
bool ObservedFiles::counts(std::size_t step, const std::string& path, bool takes_all_outputs) {
  if (is_ignored_name(name_in(path)) || workflow_.untracked.has_path(path)) return false;
  std::string alias = output_alias(path);
  if (auto adder = added_.find(alias); adder != added_.end()) {
    auto other =
        std::size_t(std::ranges::find(workflow_.steps, adder->second, &Step::name) - workflow_.steps.begin());
    if (other < workflow_.steps.size()) return other != step && depends_on(workflow_, step, other);
  }
  std::vector<std::size_t> producers = producers_of(workflow_, alias, true);
  return producers.empty() || std::ranges::any_of(producers, [&](std::size_t other) {
           return takes_all_outputs ? may_need(step, other)
                                    : other != step && depends_on(workflow_, step, other);
         });
}

std::string ObservedFiles::present_digest(std::size_t step, const std::string& part,
                                          const std::string& recorded) {
  if (auto name = subject_of(part, kVariablePart))
    return digest_of_variable(workflow_, workflow_.steps[step], *name, finder_.inherited());
  if (auto pattern = subject_of(part, kUntrackedPart))
    return std::ranges::count(workflow_.untracked.patterns, workflow_.path_of(*pattern)) > 0 ? recorded : "";
  std::optional<std::string> name = path_in(part);
  if (!name) return recorded;
  std::string path = workflow_.path_of(*name);
  if (workflow_.untracked.has_path(path)) return recorded;
  if (part.starts_with(kPresencePart)) return is_present(path) ? "present" : "";
  if (std::error_code missing; part.starts_with(kLinkPart)) {
    std::string target = std::filesystem::read_symlink(path, missing);
    return missing ? "" : std::to_string(observation::hash_of(target.c_str()));
  }
  if (int ignored = 0; part.starts_with(kListingPart))
    return fmt::format("{}", fmt::join(list_directory(path, ignored), "/"));
  struct stat status{};
  return ::stat(path.c_str(), &status) == 0 ? digest_of(path, status, !recorded.starts_with(kVersionDigest))
                                            : "";
}

std::string ObservedFiles::digest_of(const std::string& path, const struct stat& status, bool is_hashed) {
  if (!is_hashed) return fmt::format("{}{}", kVersionDigest, version_of(status));
  try {
    return S_ISREG(status.st_mode) ? digests_.digest_of_file(path, status) : digests_.of_input(path).digest;
  } catch (const Failure&) {
    return "unreadable";
  }
}

bool ObservedFiles::has_other_entries(std::size_t step, const std::string& directory,
                                      const std::string& before, const std::string& now) {
  std::vector<std::string> different;
  std::ranges::set_symmetric_difference(text::split(before, '/'), text::split(now, '/'),
                                        std::back_inserter(different));
  return std::ranges::any_of(different, [&](const std::string& name) {
    return !name.empty() && counts(step, join_path(directory, name), takes_all_outputs(step, directory));
  });
}

ObservedChange ObservedFiles::find_change(std::size_t step, const Observation& observation) {
  ObservedChange change;
  for (const auto& [part, recorded] : observation) {
    std::string now = present_digest(step, part, recorded);
    if (now == recorded) continue;
    std::optional<std::string> name = path_in(part);
    std::string path = workflow_.path_of(name.value_or(""));
    if (part.starts_with(kListingPart) && !has_other_entries(step, path, recorded, now)) continue;
    if (part.starts_with(kPresencePart) && recorded.empty() && !counts(step, path, true)) continue;
    auto is_needed = [&](std::size_t other) { return depends_on(workflow_, step, other); };
    bool is_edit =
        !name ||
        (!now.empty() && std::ranges::none_of(producers_of(workflow_, output_alias(path), true), is_needed));
    std::string subject = text::one_line(part.starts_with(kPresencePart) ? input_part(*name) : part, 2000);
    if (is_edit || change.reason.empty())
      change = {subject + (now.empty()        ? " was removed"
                           : recorded.empty() ? " is new"
                                              : " has changed"),
                is_edit};
    if (is_edit) break;
  }
  return change;
}

Observation ObservedFiles::refreshed(std::size_t step, const Observation& observation, bool is_complete) {
  Observation now;
  for (const auto& [part, recorded] : observation) {
    if (is_complete || !path_in(part))
      now.emplace_hint(now.end(), part, present_digest(step, part, recorded));
  }
  return now;
}

std::vector<std::string> ObservedFiles::warnings_of(const Observation& observation) const {
  std::vector<std::string> warnings;
  for (const auto& [warning, path] : parts_of(observation, kWarningPart)) {
    if (!workflow_.untracked.has_path(workflow_.path_of(path))) warnings.push_back(warning);
  }
  return warnings;
}

}  // namespace troupe::workflow
