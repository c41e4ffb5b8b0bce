// troupe sweep report
#include "actors/sweep/report/report.h"

#include <cstdio>
#include <fstream>
#include <memory>

#include "actors/sweep/report/tensorboard.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/sweep/sweep.h"

namespace troupe::tools {

Run add_sweep_report(App& app) {
  auto directory = std::make_shared<std::string>();
  auto tensorboard = std::make_shared<bool>(false);
  add_value(app, *directory, kSweepDirectory);
  app.add_flag("--tensorboard", *tensorboard, "write TensorBoard event files instead of HTML");
  set_help(app, {.examples = {"troupe sweep report", "troupe sweep report sweeps/train --tensorboard"}});
  return [directory, tensorboard] {
    std::string from = sweep_directory(*directory), path = from + "/report.html";
    if (*tensorboard) {
      std::printf("%s\n", sweep::write_tensorboard(from).c_str());
      return kOk;
    }
    std::string page = sweep::report_page(from);
    std::ofstream out(path, std::ios::binary);
    out << page;
    out.close();
    if (!out) throw Failed("cannot write " + path);
    std::printf("%s\n", path.c_str());
    return kOk;
  };
}

}  // namespace troupe::tools
