// What a deployment's file says, and what follows from it with the models that there are.
//
// Any thread. Errors: InvalidArgument with the file and its line; NotFound: there is no such model.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "actors/serve/gateway/messages.h"
#include "actors/serve/registry/registry.h"

namespace troupe::serve {

struct ServePlan {
  Deployment deployment;  // without its versions
  std::string model;      // as Registry::find() takes it
  std::string backend;    // empty: as its files say
  using Shares = std::vector<std::pair<std::string, std::uint32_t>>;
  Shares traffic, shadow;  // labels or numbers of versions, and percents
};

ServePlan read_plan(const std::string& text, const std::string& file);
Deployment resolve(const ServePlan& plan, const Registry& registry);

}  // namespace troupe::serve
