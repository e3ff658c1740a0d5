package gauge

// CalmMonitor is an environment setting for nodes that share few CPUs. It schedules a scheduler trace every 23
// days, which keeps the runtime's monitor thread (sysmon) out of deep sleep. Otherwise system calls wake that
// thread about 2,000 times a second in each node. On virtual machines, where a short sleep costs as much as a
// call, those wakeups take a fifth of the CPU time.
const CalmMonitor = "GODEBUG=schedtrace=2000000000"
