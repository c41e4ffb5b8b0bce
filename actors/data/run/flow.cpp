#include "actors/data/run/flow.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "actors/data/run/outcome.h"
#include "actors/data/run/progress.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::data {
namespace {

using namespace std::chrono_literals;

constexpr auto kLook = 1s;     // at the cluster's CPUs
constexpr auto kShow = 500ms;  // between two words of progress
constexpr std::size_t kExamples = 10;

std::size_t cpus_of_cluster(double each) {
  double all = 0;
  for (const NodeDescription& node : nodes())
    if (node.alive) all += node.total.amount("cpu");
  return std::max<std::size_t>(1, static_cast<std::size_t>(all / std::max(each, 0.25)));
}

}  // namespace

Flow::Flow(const detail::Chain& chain, const Tokeniser* tokeniser)
    : chain_(chain),
      plan_{chain.steps, {}, static_cast<int>(chain.settings.cpus)},
      sources_(find_inputs(chain.places, chain.settings.aside), chain.settings),
      sieve_(chain.steps) {
  report_.all_bytes = sources_.bytes();
  report_.skipped_files = sources_.skipped_files();
  if (!chain.on_progress) status_.print(describe_inputs(sources_.files_by_format()));
  if (!report_.skipped_files.empty()) status_.print(describe_skipped(report_.skipped_files));
  options_.cpus(chain.settings.cpus).retries(10);
  if (tokeniser != nullptr) plan_.tokeniser = put(tokeniser->json());
  if (const std::string& path = chain.settings.aside; !path.empty()) {
    aside_.open(path);
    if (!aside_) throw_failure(system_error(errno, "cannot write " + path));
  }
}

void Flow::fill() {
  if (Clock::now() - looked_ > kLook) {
    cpus_ = cpus_of_cluster(chain_.settings.cpus);
    looked_ = Clock::now();
  }
  while (flights_.size() < cpus_ * 2 + 2) {
    auto next = sources_.next(cpus_);
    if (!next) break;
    std::string path = next->piece.path;
    flights_.push_back({submit<&work>(options_, plan_, std::move(next->piece)), std::move(path), next->bytes,
                        next->begins_file});
  }
}

void Flow::leave_out_duplicates(Block& block) {
  if (sieve_.width() == 0) return;
  std::uint64_t begin = 0, to = 0;
  std::size_t left = 0, gone = 0;
  std::span<const Digest> digests = block.digests;
  for (std::size_t i = 0; i < block.ends.size(); ++i) {
    std::uint64_t end = block.ends[i];
    bool is_new = sieve_.passes(digests.subspan(i * sieve_.width(), sieve_.width()));
    if (gone < block.left_out.size() && block.left_out[gone] == i) {
      ++gone;
    } else if (is_new) {
      auto move = [&](auto& all) {
        auto at = [&](std::uint64_t place) { return all.begin() + static_cast<std::ptrdiff_t>(place); };
        if (to < begin) std::copy(at(begin), at(end), at(to));
      };
      plan_.tokeniser ? move(block.tokens) : move(block.text);
      block.ends[left++] = to += end - begin;
    } else {
      ++report_.duplicates;
    }
    begin = end;
  }
  block.ends.resize(left);
  plan_.tokeniser ? block.tokens.resize(to) : block.text.resize(to);
}

void Flow::note(BrokenRecord& broken) {
  ++report_.broken;
  if (chain_.settings.is_strict)
    throw_failure(Error(ErrorKind::invalid_argument,
                        broken.file + ":" + std::to_string(broken.line) + ": " + broken.problem));
  if (aside_.is_open()) {
    nlohmann::ordered_json json = {
        {"file", broken.file}, {"line", broken.line}, {"problem", broken.problem}, {"text", broken.text}};
    aside_ << json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) << '\n';
    if (!aside_) throw_failure(system_error(errno, "cannot write " + chain_.settings.aside));
  }
  if (report_.examples.size() < kExamples) report_.examples.push_back(std::move(broken));
}

void Flow::count(Block& block, const Flight& flight) {
  report_.bytes += flight.bytes;
  report_.records += block.records;
  report_.filtered += block.filtered;
  for (BrokenRecord& broken : block.broken) {
    broken.file = flight.path;
    broken.line += line_ + 1;
    note(broken);
  }
  line_ += block.lines;
  leave_out_duplicates(block);
  report_.tokens += block.tokens.size();
}

void Flow::show(bool is_end) {
  if (!is_end && Clock::now() - shown_ < kShow) return;
  shown_ = Clock::now();
  if (chain_.on_progress) return chain_.on_progress(report_);
  show_progress(status_, report_, std::chrono::duration<double>(shown_ - began_).count(), sources_.readers(),
                is_end);
}

std::optional<Block> Flow::next() {
  fill();
  for (std::string& problem : sources_.take_damaged_files()) {
    status_.print("data: skipping the rest of a damaged file: " + problem);
    report_.damaged_files.push_back(std::move(problem));
  }
  if (flights_.empty()) {
    if (aside_.is_open() && !aside_.flush())
      throw_failure(system_error(errno, "cannot write " + chain_.settings.aside));
    show(true);
    if (report_.records == 0 && !report_.damaged_files.empty())
      throw_failure(Error(ErrorKind::invalid_argument,
                          "no record could be read; the first error is: " + report_.damaged_files.front()));
    if (report_.records == 0 || report_.broken < report_.records) return std::nullopt;
    const BrokenRecord& first = report_.examples.front();
    throw_failure(
        Error(ErrorKind::invalid_argument, fmt::format("all records are malformed; the first is {}:{}: {}",
                                                       first.file, first.line, first.problem)));
  }
  Flight flight = std::move(flights_.front());
  flights_.pop_front();
  if (flight.begins_file) line_ = 0;
  std::string place = fmt::format("{} from line {}", flight.path, line_ + 1);
  Worked worked = outcome_of(flight.block, place);
  Block block = std::move(worked.block);
  if (worked.too_large) {
    auto again = submit<&work_large>(options_, plan_, *worked.too_large);
    block = *outcome_of(again, place).get();
  }
  count(block, flight);
  show(false);
  return block;
}

}  // namespace troupe::data
