// What is to be served, and how it came to that: the part of the controller that outlives it.
//
// Pure: it knows neither gateways nor time. Owner: the controller.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/serve/deployment/messages.h"

namespace troupe::serve {

class ServeState {
 public:
  struct Entry {
    Deployment now;
    std::vector<Deployment> before;  // what was served earlier, the latest last
    std::uint64_t generation = 0;    // of the last change
    std::string note;                // why it is not what was asked for last
  };

  std::uint64_t deploy(const Deployment& what);  // the generation that has it
  // False: there is none of this name.
  bool remove(const std::string& name);
  bool scale(const std::string& name, std::uint32_t replicas);  // no step that a rollback would take back
  // To what was served before; false: there is nothing.
  bool roll_back(const std::string& name);
  // What came with this generation answers everywhere, or cannot be served. An older one means nothing any
  // more.
  void confirm(const std::string& name, std::uint64_t generation);
  void give_up(const std::string& name, std::uint64_t generation, const std::string& why);

  // Rolls back an update that has gone live, because of its errors. A rollback is never undone in this way.
  bool can_revert(const std::string& name) const { return updated_.contains(name); }
  void revert(const std::string& name, std::uint64_t generation, const std::string& why);

  // What is wanted is what answered last. It is not given up: if it fails, that is a machine's fault.
  bool is_proven(const std::string& name) const;
  Wanted wanted() const;
  std::uint64_t generation() const { return generation_; }
  const std::map<std::string, Entry>& entries() const { return entries_; }
  // Deployments that have never been served, and why.
  const std::map<std::string, std::string>& failures() const { return failures_; }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(generation_, entries_, failures_);
    if constexpr (requires { archive.remaining(); })
      if (archive.remaining() == 0) return;  // earlier builds have saved no more
    archive(proven_, going_back_);
    if constexpr (requires { archive.remaining(); })
      if (archive.remaining() == 0) return;
    archive(updated_);
  }

 private:
  bool is_updated(const std::string& name) const;  // from what is proven to what does not answer yet

  std::uint64_t generation_ = 1;  // 0: a gateway that has heard nothing
  std::map<std::string, Entry> entries_;
  std::map<std::string, std::string> failures_;
  std::map<std::string, Deployment> proven_;
  std::set<std::string> going_back_;  // from what is proven, by a rollback that does not answer yet
  std::set<std::string> updated_;     // The deployments whose last change was an update.
};

}  // namespace troupe::serve
