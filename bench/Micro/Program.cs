using BenchmarkDotNet.Configs;
using BenchmarkDotNet.Jobs;
using BenchmarkDotNet.Running;
using BenchmarkDotNet.Toolchains.InProcess.Emit;

// Run in this process. Otherwise a project would be generated and built, and this repository's build rules would apply
// to it.
var job = (args.Contains("--quick") ? Job.ShortRun : Job.Default).WithToolchain(InProcessEmitToolchain.Instance);
var summaries = BenchmarkSwitcher
    .FromAssembly(typeof(RaftCluster.Micro.CodecBenchmarks).Assembly)
    .Run([.. args.Where(argument => argument != "--quick")], DefaultConfig.Instance.AddJob(job));
return summaries.Any(summary => summary.HasCriticalValidationErrors || summary.Reports.Any(report => !report.Success))
    ? 1
    : 0;
