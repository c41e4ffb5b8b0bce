// Which versions answer under which name, and how a request finds its one.
//
// A table never changes; the gateway puts a new one in its place. Any thread.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actors/serve/scheduler/host.h"

namespace troupe::serve {

struct Served {
  struct Version {
    std::shared_ptr<Host> host;
    std::uint32_t number = 0, percent = 100;
  };
  std::vector<Version> versions, shadows;
  // The previous versions during a rollout. They receive requests in proportion to their remaining replicas.
  std::vector<Version> leaving;

  const Version* numbered(std::string_view number) const;  // null: there is none
  const Version& any() const;                              // by the shares
  bool answers_with(const Host& host) const;
  std::vector<Probe> samples() const;  // of what they have answered lately
};

struct Table {
  std::map<std::string, Served, std::less<>> served;
  std::set<std::string, std::less<>> coming;  // names whose first version is being loaded
  std::set<std::string, std::less<>> failed;  // those of them that are tried again: nobody waits for them
  std::map<std::string, std::string> adapter_bases;  // The deployment of each adapter, even while it loads.
  bool is_told = false;                              // what it is to serve
  bool has_started = false;  // It has served a model without waiting for any other one.
  bool is_draining = false;

  bool is_loading() const { return coming.size() > failed.size(); }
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
