#include "store/base/pulse.h"

static _Thread_local struct work meter;

void pulse_observe(struct work_observer observer)
{
    meter.observer = observer;
}

void pulse_add(uint64_t units)
{
    work_add(&meter, units);
}
