// The durable state of the controller: the desired deployments and their history.
//
// Pure: it does not depend on gateways or on the time. Owner: the controller.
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
    std::vector<Deployment> before;  // The earlier deployments, oldest first.
    std::uint64_t generation = 0;    // The generation of the last change.
    std::string note;                // Why it differs from the deployment that was last requested.
  };

  std::uint64_t deploy(const Deployment& what);  // Returns the new generation.
  // These return false if there is no deployment with this name.
  bool remove(const std::string& name);
  bool scale(const std::string& name, std::uint32_t replicas);  // A rollback does not undo it.
  std::optional<Deployment> previous(const std::string& name) const;
  // Restores the previous deployment. Returns false if there is none.
  bool roll_back(const std::string& name);
  // These record that a generation is live everywhere, or cannot be served. Older generations are ignored.
  void confirm(const std::string& name, std::uint64_t generation);
  void give_up(const std::string& name, std::uint64_t generation, const std::string& why);

  // Rolls back an update that has gone live, because of its errors. A rollback is never undone in this way.
  bool can_revert(const std::string& name) const { return updated_.contains(name); }
  void revert(const std::string& name, std::uint64_t generation, const std::string& why);

  // Returns whether the desired deployment is the last live one. If so, a failure is blamed on the machine.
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
      if (archive.remaining() == 0) return;  // The snapshots of earlier builds end here.
    archive(proven_, rolling_back_);
    if constexpr (requires { archive.remaining(); })
      if (archive.remaining() == 0) return;
    archive(updated_);
  }

 private:
  bool is_updated(const std::string& name) const;  // An update of a proven deployment is not live yet.

  std::uint64_t generation_ = 1;  // 0 means that a gateway has received no state yet.
  std::map<std::string, Entry> entries_;
  std::map<std::string, std::string> failures_;
  std::map<std::string, Deployment> proven_;
  std::set<std::string> rolling_back_;  // Proven deployments whose rollback is not live yet.
  std::set<std::string> updated_;       // The deployments whose last change was an update.
};

}  // namespace troupe::serve
