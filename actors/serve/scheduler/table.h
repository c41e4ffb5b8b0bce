// The routing table, which maps each deployment's name to its versions and selects the version for a request.
//
// A table is immutable, so the gateway replaces it for each change. Thread: any.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/scheduler/group.h"

namespace troupe::serve {

struct Served {
  struct Version {
    std::shared_ptr<Host> host;  // The first member of its group.
    std::uint32_t number = 0, percent = 100;
  };
  std::vector<Version> versions, shadows;
  // The previous versions during a rollout. They receive requests in proportion to their remaining replicas.
  std::vector<Version> leaving;

  const Version* numbered(std::string_view number) const;  // Returns null if there is no such version.
  const Version& any() const;                              // Chooses by the traffic shares.
  bool answers_with(const Host& host) const;
};

struct Table {
  std::map<std::string, Served, std::less<>> served;
  std::set<std::string, std::less<>> pending;  // The deployments whose first version is being loaded.
  std::set<std::string, std::less<>> failed;   // The pending deployments whose load is being retried.
  // The deployment of each adapter and of each model of a Triton repository, even while it loads.
  std::map<std::string, std::string> aliases;
  std::map<std::string, std::string> route_prefixes;  // By the name of each application, even while it loads.
  bool is_configured = false;                         // The controller has sent the deployments.
  bool has_started = false;  // It has served a model without waiting for any other one.
  bool is_draining = false;

  bool is_loading() const { return pending.size() > failed.size(); }
  // Returns whether a load balancer should send requests. After its start, a gateway waits for all of its
  // models. From then on, it is ready as long as it can serve any of them.
  bool is_ready() const;
  std::set<std::shared_ptr<Host>> hosts() const;
  const Served* find(std::string_view name) const {
    auto found = served.find(name);
    return found == served.end() ? nullptr : &found->second;
  }
};

}  // namespace troupe::serve
