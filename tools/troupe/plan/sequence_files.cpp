#include "tools/troupe/plan/sequence_files.h"

#include <fmt/core.h>
#include <zlib.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <memory>
#include <sstream>

#include "actors/finetune/io/files.h"
#include "actors/support/settings/section.h"
#include "tools/client/table.h"
#include "tools/troupe/command.h"
#include "troupe/text.h"

namespace troupe::tools {
namespace {

std::string read_maybe_compressed(const std::string& file) {
  constexpr std::size_t kMaxBytes = 256 << 20;
  std::unique_ptr<gzFile_s, int (*)(gzFile)> input(gzopen(file.c_str(), "rb"), gzclose);
  if (!input) throw Failed(system_error(errno, "cannot read " + file));
  std::string bytes;
  std::string buffer(1 << 20, 0);
  for (int count = 0;
       (count = gzread(input.get(), buffer.data(), static_cast<unsigned>(buffer.size()))) > 0;) {
    bytes.append(buffer, 0, static_cast<std::size_t>(count));
    if (bytes.size() > kMaxBytes)
      throw Failed(file + " must have at most 256 MiB of text; pass a sample of the lengths");
  }
  int status = Z_OK;
  if (const char* reason = gzerror(input.get(), &status); status != Z_OK)
    throw Failed(fmt::format("cannot read {}", reason));
  return bytes;
}

double read_required(const settings::Section& section, const char* key, bool may_be_zero = false) {
  std::optional<double> value = section.number(key);
  if (!value || !std::isfinite(*value) || *value < 0 || (*value == 0 && !may_be_zero))
    section.fail(fmt::format("{} must be a finite number {} 0, got {}", key, may_be_zero ? ">=" : ">",
                             section.text(key, "nothing")),
                 section.node(key));
  return value.value_or(0);
}

}  // namespace

std::vector<std::int64_t> read_sequence_lengths(const std::string& file) {
  std::string text = text::to_utf8(read_maybe_compressed(file), file);
  std::istringstream lines(text);
  std::vector<std::int64_t> lengths;
  std::size_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    std::size_t begin = line.find_first_not_of(" \t\r\"");
    if (begin == std::string::npos || line[begin] == '#') continue;
    const char* end = line.data() + line.find_last_not_of(" \t\r\"") + 1;
    std::int32_t length = 0;
    auto [rest, error] = std::from_chars(line.data() + begin, end, length);
    if (error == std::errc() && rest == end && length >= 0)
      lengths.push_back(length);
    else if (number > 1 || std::isalpha(static_cast<unsigned char>(line[begin])) == 0)
      throw Failed(fmt::format("{}:{}: a line must be one number of tokens, got \"{}\"", file, number,
                               one_line(line, 60)));
  }
  return lengths;
}

train::SequenceCostModel read_sequence_costs(const std::string& file, std::uint32_t gpus) {
  settings::YamlNode tree = settings::parse_yaml(finetune::read_text_file(file), file);
  settings::Section top(tree, file, "the cost model");
  top.expect({"layers", "hidden", "parameters", "gpu_memory_gib", "activation_mib_per_token", "compute_ms",
              "all_to_all_gbps"});
  settings::Section compute = top.section("compute_ms", "compute_ms");
  compute.expect({"quadratic", "linear", "constant"});
  train::SequenceCostModel costs{read_required(compute, "quadratic", true), read_required(compute, "linear"),
                                 read_required(compute, "constant", true)};
  // These two formulas have the units with which the authors fitted their constants.
  double free_mib =
      1024 * (read_required(top, "gpu_memory_gib") - 16 * read_required(top, "parameters") / 1e9 / gpus);
  double traffic = 16 * read_required(top, "layers") * read_required(top, "hidden") / (1 << 20);
  costs.tokens_per_rank = static_cast<std::int64_t>(
      std::clamp(free_mib / read_required(top, "activation_mib_per_token"), 0.0, 1e12));
  if (costs.tokens_per_rank == 0)
    top.fail(fmt::format("the model state leaves no memory for tokens on {} GPUs", gpus));
  settings::Section bandwidths = top.section("all_to_all_gbps", "all_to_all_gbps");
  for (const auto& [key, value] : bandwidths.all().pairs) {
    std::uint32_t size = 0;
    auto [rest, error] = std::from_chars(key.text.data(), key.text.data() + key.text.size(), size);
    if (error != std::errc() || *rest != 0 || !std::has_single_bit(size))
      bandwidths.fail(
          fmt::format("a key of all_to_all_gbps must be a group size that is a power of two, got \"{}\"",
                      key.text),
          key);
    costs.communication_ms[size] = traffic / read_required(bandwidths, key.text.c_str());
  }
  return costs;
}

}  // namespace troupe::tools
