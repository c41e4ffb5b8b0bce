#include "core/telemetry/wire.h"

namespace troupe::telemetry {

void write_report(wire::Telemetry::Builder to, const Report& report) {
  auto fill = [](auto list, const auto& from, auto write) {
    for (unsigned i = 0; i < list.size(); ++i) write(list[i], from[i]);
  };
  fill(to.initSamples(report.samples.size()), report.samples, [](auto out, const Sample& one) {
    out.setKind(static_cast<std::uint8_t>(one.kind));
    out.setName(one.name.c_str());
    out.setLabels(one.labels.c_str());
    out.setHelp(one.help.c_str());
    out.setValue(one.value);
    out.setBounds(kj::arrayPtr(one.bounds.data(), one.bounds.size()));
    out.setCounts(kj::arrayPtr(one.counts.data(), one.counts.size()));
  });
  fill(to.initSlices(report.slices.size()), report.slices, [](auto out, const Slice& one) {
    out.setName(one.name.c_str());
    out.setKind(one.kind.c_str());
    out.setDetail(one.detail.c_str());
    out.setBegin(one.begin);
    out.setLength(one.length);
    out.setThread(one.thread);
    out.setFrom(one.from);
    out.setTo(one.to);
  });
  fill(to.initNotes(report.notes.size()), report.notes, [](auto out, const Note& one) {
    out.setBoard(one.board.c_str());
    out.setKey(one.key.c_str());
    out.setText(one.text.c_str());
    out.setLasts(one.lasts);
  });
  fill(to.initUses(report.uses.size()), report.uses, [](auto out, const Use& one) {
    out.setProcess(one.process);
    out.setCpu(one.cpu);
    out.setMemory(one.memory);
  });
  fill(to.initEndings(report.endings.size()), report.endings, [](auto out, const Ending& one) {
    out.setWhat(one.what.c_str());
    out.setWhy(one.why.c_str());
    out.setFailed(one.failed);
  });
  to.setPrice(report.price);
  to.setLast(report.last);
}

Report read_report(wire::Telemetry::Reader from) {
  Report out;
  for (auto one : from.getSamples()) {
    out.samples.push_back(
        {static_cast<Kind>(one.getKind()), one.getName(), one.getLabels(), one.getHelp(), one.getValue()});
    for (double bound : one.getBounds()) out.samples.back().bounds.push_back(bound);
    for (std::uint64_t count : one.getCounts()) out.samples.back().counts.push_back(count);
  }
  for (auto one : from.getSlices())
    out.slices.push_back({one.getName(), one.getKind(), one.getDetail(), one.getBegin(), one.getLength(),
                          one.getThread(), one.getFrom(), one.getTo()});
  for (auto one : from.getNotes())
    out.notes.push_back({one.getBoard(), one.getKey(), one.getText(), one.getLasts()});
  for (auto one : from.getUses()) out.uses.push_back({one.getProcess(), one.getCpu(), one.getMemory()});
  for (auto one : from.getEndings()) out.endings.push_back({one.getWhat(), one.getWhy(), one.getFailed()});
  out.price = from.getPrice();
  out.last = from.getLast();
  return out;
}

}  // namespace troupe::telemetry
