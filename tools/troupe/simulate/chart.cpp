#include "tools/troupe/simulate/chart.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <utility>

namespace troupe::tools {
namespace {

constexpr double kWidth = 960, kHeight = 240, kLeft = 64, kRight = 64, kTop = 40, kBottom = 34;
constexpr std::size_t kMaxSteps = 4000;  // More steps would not be visible.

std::string number(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.10g", std::round(value * 10) / 10);
  return text;
}

std::string label(double x, double y, const char* anchor, const std::string& text, const char* style = "") {
  return "<text x=\"" + number(x) + "\" y=\"" + number(y) + "\" text-anchor=\"" + anchor + "\"" + style +
         ">" + text + "</text>\n";
}

// Returns 1, 2 or 5 times a power of ten, which yields four to ten ticks.
double step_for(double max) {
  double step = std::pow(10, std::floor(std::log10(std::max(max, 1e-9))));
  for (double part : {0.1, 0.2, 0.5}) {
    if (max / (step * part) <= 8) return step * part;
  }
  return step;
}

// All panels share the scale, so that they can be compared.
struct Scale {
  double begin = 0, end = 1, waiting = 1;

  explicit Scale(const std::vector<Panel>& panels) {
    bool is_first = true;
    for (const Panel& panel : panels) {
      const auto& load = panel.replay->load;
      if (load.empty()) continue;
      double from = static_cast<double>(load.front().at) / 1000,
             to = static_cast<double>(load.back().at) / 1000;
      begin = is_first ? from : std::min(begin, from);
      end = is_first ? to : std::max(end, to);
      is_first = false;
      for (const gcs::Load& one : load) waiting = std::max(waiting, static_cast<double>(one.waiting));
    }
    waiting += std::fmod(waiting, 2);  // Half of this value has a tick too.
  }
};

struct Frame {
  double top, begin, end;  // `begin` and `end` are in seconds.
  double x(double seconds) const {
    return kLeft + (kWidth - kLeft - kRight) * (seconds - begin) / std::max(end - begin, 1e-9);
  }
  double y(double part) const { return top + kHeight - kBottom - (kHeight - kTop - kBottom) * part; }
};

template <class Value>
std::string steps(const Frame& frame, const std::vector<gcs::Load>& load, double max, Value value) {
  std::string points;
  double last = 0;
  std::size_t stride = std::max<std::size_t>(1, load.size() / kMaxSteps);
  for (std::size_t i = 0; i < load.size(); i += stride) {
    std::string x = number(frame.x(static_cast<double>(load[i].at) / 1000));
    points += x + "," + number(frame.y(last / max)) + " ";
    last = value(load[i]);
    points += x + "," + number(frame.y(last / max)) + " ";
  }
  return points + number(frame.x(frame.end)) + "," + number(frame.y(0));
}

// Returns a readable unit for times up to `longest`.
std::pair<double, const char*> unit_of(double longest) {
  for (auto unit : {std::pair(86400.0, " d"), std::pair(3600.0, " h"), std::pair(60.0, " min")})
    if (longest >= 3 * unit.first) return unit;
  return {1, " s"};
}

std::string draw(const Panel& panel, double top, const std::string& unit, const Scale& scale) {
  const gcs::Replay& replay = *panel.replay;
  Frame frame{top, scale.begin, scale.end};
  double waiting = scale.waiting, longest = scale.end - scale.begin;
  double capacity = std::max(replay.capacity, 1e-9);
  std::string out = label(kLeft, top + 22, "start", panel.title, " font-weight=\"bold\"");
  out += label(kWidth - kRight, top + 22, "end", "blue: " + unit + " in use; red: waiting jobs");
  auto [length, name] = unit_of(longest);
  double step = step_for(longest / length) * length;
  auto first = static_cast<int>(std::ceil(frame.begin / step)), last = static_cast<int>(frame.end / step);
  for (int i = first; i <= last; ++i)
    out += label(frame.x(i * step), top + kHeight - 14, "middle", number(i * step / length) + name);
  for (double part : {0.0, 0.5, 1.0}) {
    std::string y = number(frame.y(part));
    for (const std::string& text :
         {std::string("<line x1=\""), number(kLeft), std::string("\" x2=\""), number(kWidth - kRight),
          std::string("\" y1=\""), y, std::string("\" y2=\""), y, std::string("\" stroke=\"#ddd\"/>\n")})
      out += text;
    out += label(kLeft - 8, frame.y(part) + 4, "end", number(capacity * part));
    out += label(kWidth - kRight + 8, frame.y(part) + 4, "start", number(waiting * part));
  }
  out += "<polygon fill=\"#8fb4dc\" points=\"" + number(kLeft) + "," + number(frame.y(0)) + " " +
         steps(frame, replay.load, capacity, [](const gcs::Load& load) { return load.used; }) + "\"/>\n";
  out += "<polyline fill=\"none\" stroke=\"#c0392b\" stroke-width=\"1.5\" points=\"" +
         steps(frame, replay.load, waiting,
               [](const gcs::Load& load) { return static_cast<double>(load.waiting); }) +
         "\"/>\n";
  return out;
}

}  // namespace

std::string draw_replays(const std::vector<Panel>& panels, const std::string& unit) {
  std::string size = number(kWidth) + " " + number(kHeight * static_cast<double>(panels.size()));
  std::string out = "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 " + size +
                    "\" font-family=\"sans-serif\" font-size=\"12\" fill=\"#333\">\n"
                    "<rect width=\"100%\" height=\"100%\" fill=\"white\"/>\n";
  Scale scale(panels);
  for (std::size_t i = 0; i < panels.size(); ++i)
    out += draw(panels[i], kHeight * static_cast<double>(i), unit, scale);
  return out + "</svg>\n";
}

}  // namespace troupe::tools
