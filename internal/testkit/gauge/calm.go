package gauge

// CalmMonitor is an environment setting that saves CPU time when nodes share few CPUs. It turns on Go's scheduler
// trace, with an interval of 23 days, only for a side effect: while tracing is on, the runtime's monitor thread
// (sysmon) does not park when the program is idle. Otherwise system calls wake that thread about 2,000 times a
// second in each node. On virtual machines, where a short sleep costs as much CPU time as a Segue call, those
// wakeups take a fifth of the CPU time.
const CalmMonitor = "GODEBUG=schedtrace=2000000000"
