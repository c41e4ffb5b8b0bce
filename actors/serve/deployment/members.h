// The members of a group: the models of a Triton repository, or the classes of an application. Each has its
// own replicas, and all are updated together.
//
// Pure; any thread. Errors: InvalidArgument.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/serve/deployment/messages.h"
#include "actors/serve/registry/triton.h"

namespace troupe::serve {

struct MemberPlan {
  std::string name;           // It is empty for the only member of an ordinary model.
  std::uint32_t version = 0;  // Each version of a Triton model is a member.
  Deployment deployment{};    // The settings of its replicas.
  // A class has this many replicas for each replica of its application. A Triton model has this many unless
  // the deployment sets the number for all models.
  std::uint32_t instances = 1;
  std::optional<Scaling> scaling{};
  bool has_own_replicas = false;  // Its options set `instances`.
  bool takes_clients = true;      // Otherwise, only other members call it.

  // Its numbers of replicas while the group has these settings.
  std::uint32_t replicas_in(const Deployment& group) const;
  Scaling scaling_in(const Deployment& group) const;
  std::string title(std::uint32_t group_version) const;  // "version 2", or "NAME of version 2"
};

// In both results, the member that answers under the deployment's name comes first, if there is one.
std::vector<MemberPlan> plan_triton_members(const Deployment& group, const TritonRepository& repository,
                                            const std::string& main);
// `described` is a JSON object with the options of each member, in the form of Deployment::members.
std::vector<MemberPlan> plan_application_members(const Deployment& group, const std::string& described);

// Returns the GPUs of each of `sharers` processes, such that all fit on `total` GPUs.
double share_of_gpus(double total, std::uint32_t sharers);

}  // namespace troupe::serve
