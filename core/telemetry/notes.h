// Queues this process's notes and endings (report.h) for the head. Notes are retained, so that they can be
// sent again to a restarted head.
//
// Thread-safe. New entries are dropped beyond 16 MiB of notes or 1,000 pending endings.
#pragma once

#include <string>

#include "core/telemetry/report.h"

namespace troupe::telemetry {

inline constexpr const char* kAlertBoard = "alarms";  // Its keys start with "CAUSE:".

void post(Note note);
void post(Ending ending);
void post_alert(const std::string& cause, const std::string& of,
                const std::string& message);  // Empty text clears the alert.

void take_notes(Report& to);  // Adds the notes that have changed.
void repeat_notes();

}  // namespace troupe::telemetry
