// This process's notes and endings (report.h), on their way to the head. Notes are kept, for a head that
// begins anew.
//
// Thread: any. Beyond 16 MiB of notes, and 1,000 endings that wait, new ones are dropped.
#pragma once

#include <string>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

inline constexpr const char* kAlertBoard = "alarms";  // keys begin with the cause and a colon

void post(Note note);
void post(Ending ending);
void post_alert(const std::string& cause, const std::string& of,
                const std::string& words);  // no words: it is over

void take_notes(Report& to);  // those that have changed
void repeat_notes();

}  // namespace troupe::telemetry
