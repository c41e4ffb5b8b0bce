// Gangs, whose bundles are reserved all together or not at all.
#pragma once

#include <troupe/troupe.h>

#include <functional>
#include <map>
#include <string>

namespace probe {

class Seated {
 public:
  // Writes to the file when it is preempted. With an empty name, it has nothing to save.
  explicit Seated(const std::string& file);
  std::string place() const;  // node/GPUs
  std::uint32_t incarnation() const { return troupe::context().incarnation(); }
};

std::map<std::string, std::function<void()>> gang_cases();

}  // namespace probe

template <>
inline constexpr auto troupe::actor<probe::Seated> =
    troupe::describe<probe::Seated>("probe.Seated")
        .constructor<std::string>()
        .methods<&probe::Seated::place, &probe::Seated::incarnation>();
