#include "tools/troupe/doctor/network_checks.h"

#include <fmt/core.h>

#include <algorithm>

namespace troupe::tools {
namespace {

std::string in_gigabits(double bytes_per_second) {
  return fmt::format("{:.3g} Gbit/s", bytes_per_second * 8 / 1e9);
}

CheckResult describe_bad_link(const std::string& subject, const LinkMeasurement& link, double threshold) {
  if (!link.error.empty())
    return {"bandwidth", CheckResult::Status::error, fmt::format("{} is broken: {}", subject, link.error),
            "check the routes and firewalls of these nodes"};
  return {"bandwidth", CheckResult::Status::warning,
          fmt::format("{} is slow: {}, while good links reach {}", subject,
                      in_gigabits(link.bytes_per_second), in_gigabits(2 * threshold)),
          "check the network interface, the cable and the switch port; `troupe drain NODE` takes a node out "
          "of service"};
}

}  // namespace

// This is the circle method of round-robin tournaments.
std::vector<std::vector<NodePair>> plan_pair_rounds(std::size_t nodes) {
  constexpr std::size_t kMaxRounds = 15;
  if (nodes < 2) return {};
  std::size_t circle = nodes + nodes % 2 - 1;
  std::vector<std::vector<NodePair>> rounds(std::min(circle, kMaxRounds));
  for (std::size_t round = 0; round < rounds.size(); ++round) {
    std::size_t pivot = round * circle / rounds.size();
    if (circle < nodes) rounds[round].emplace_back(pivot, circle);
    for (std::size_t i = 1; i <= circle / 2; ++i)
      rounds[round].emplace_back((pivot + i) % circle, (pivot + circle - i) % circle);
  }
  return rounds;
}

double slow_link_threshold(const std::vector<LinkMeasurement>& links) {
  std::vector<double> rates;
  for (const LinkMeasurement& link : links) {
    if (link.error.empty()) rates.push_back(link.bytes_per_second);
  }
  std::ranges::sort(rates);
  return rates.empty() ? 0 : rates[rates.size() * 3 / 4] / 2;
}

std::vector<CheckResult> judge_links(const std::vector<std::string>& nodes,
                                     const std::vector<LinkMeasurement>& links) {
  if (links.empty())
    return {{"bandwidth", CheckResult::Status::skipped, "there is no pair of nodes to test"}};
  double threshold = slow_link_threshold(links);
  auto is_bad = [&](const LinkMeasurement& link) {
    return !link.error.empty() || link.bytes_per_second < threshold;
  };
  struct Direction {
    std::size_t tested = 0, bad = 0;
    const LinkMeasurement* example = nullptr;
    bool is_bad() const { return tested > 1 && bad == tested; }
  };
  std::vector<Direction> sent(nodes.size()), received(nodes.size());
  for (const LinkMeasurement& link : links) {
    for (Direction* direction : {&sent[link.from], &received[link.to]}) {
      ++direction->tested;
      direction->bad += is_bad(link) ? 1 : 0;
      direction->example = &link;
    }
  }
  std::vector<CheckResult> results;
  for (std::size_t node = 0; node < nodes.size(); ++node) {
    bool sends_badly = sent[node].is_bad(), receives_badly = received[node].is_bad();
    if (!sends_badly && !receives_badly) continue;
    const char* direction = sends_badly == receives_badly ? "of" : sends_badly ? "from" : "to";
    results.push_back(describe_bad_link(fmt::format("every link {} node {}", direction, nodes[node]),
                                        *(sends_badly ? sent : received)[node].example, threshold));
  }
  for (const LinkMeasurement& link : links) {
    if (is_bad(link) && !sent[link.from].is_bad() && !received[link.to].is_bad())
      results.push_back(describe_bad_link(
          fmt::format("the link from {} to {}", nodes[link.from], nodes[link.to]), link, threshold));
  }
  if (!results.empty()) return results;
  auto [slowest, fastest] = std::ranges::minmax(links, {}, &LinkMeasurement::bytes_per_second);
  return {{"bandwidth", CheckResult::Status::ok,
           fmt::format("{} pairs reach {} to {}", links.size() / 2, in_gigabits(slowest.bytes_per_second),
                       in_gigabits(fastest.bytes_per_second))}};
}

}  // namespace troupe::tools
