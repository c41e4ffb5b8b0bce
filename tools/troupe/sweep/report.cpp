// troupe sweep report
#include "actors/sweep/report/report.h"

#include <cstdio>
#include <fstream>
#include <memory>

#include "actors/sweep/report/tensorboard.h"
#include "core/text/strings.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/sweep.h"

namespace troupe::tools {
namespace {

std::vector<std::uint32_t> trial_numbers(const std::vector<std::string>& lists) {
  std::vector<std::uint32_t> numbers;
  for (const std::string& list : lists) {
    for (const std::string& word : text::split(list, ',')) {
      if (!text::is_digits(word) || word.size() > 9)
        throw UsageError("--compare: expected trial numbers separated by commas, got \"" + list + "\"");
      numbers.push_back(static_cast<std::uint32_t>(std::stoul(word)));
    }
  }
  return numbers;
}

}  // namespace

Run add_sweep_report(App& app) {
  auto directory = std::make_shared<std::string>();
  auto tensorboard = std::make_shared<bool>(false);
  add_value(app, *directory, kSweepDirectory);
  app.add_flag("--tensorboard", *tensorboard, "write TensorBoard event files instead of HTML");
  auto compared = std::make_shared<std::vector<std::string>>();
  add_repeated(app, *compared,
               {"--compare", "TRIALS", "numbers of the trials to show side by side, such as 3,7"})
      ->excludes("--tensorboard");
  set_help(app, {.examples = {"troupe sweep report --compare 3,7",
                              "troupe sweep report sweeps/train --tensorboard"}});
  return [directory, tensorboard, compared] {
    std::string from = sweep_directory(*directory), path = from + "/report.html";
    if (*tensorboard) {
      std::printf("%s\n", sweep::write_tensorboard(from).c_str());
      return kOk;
    }
    std::string page = sweep::report_page(from, trial_numbers(*compared));
    std::ofstream out(path, std::ios::binary);
    out << page;
    out.close();
    if (!out) throw Failed("cannot write " + path);
    std::printf("%s\n", path.c_str());
    return kOk;
  };
}

}  // namespace troupe::tools
