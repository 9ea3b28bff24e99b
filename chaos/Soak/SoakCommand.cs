using System.CommandLine;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Soak;

/// <summary>The command <c>soak</c>.</summary>
internal static class SoakCommand
{
    public static Command Create()
    {
        var common = new CommonOptions("all");
        var time = CommonOptions.Time(
            "--time",
            "Shortens the test, and the times in the alerting rules with it. Levelling off needs about 45m.",
            SoakRun.FullTime
        );
        var slow = new Option<bool>("--slow")
        {
            Description = "For a slow or busy machine: fewer requests and comparisons, and elections wait 2 s.",
        };
        var command = new Command(
            "soak",
            "Runs a production cluster and a second site under load and faults, and checks the guarantees, resource "
                + "use, alerts and archive. It needs Prometheus. The exit codes are those of 'run'."
        )
        {
            time,
            slow,
        };
        common.AddTo(command, isShapeFixed: true);
        command.SetAction(
            async (parsed, stop) =>
            {
                if (parsed.GetValue(time) > SoakRun.FullTime)
                {
                    await Console.Error.WriteLineAsync(
                        "--time must be at most 90m: the history is checked in memory.",
                        CancellationToken.None
                    );
                    return Verdicts.Usage;
                }

                if (await Tool.TryAsync(PrometheusProcess.Program, "--version") is { } whyNot)
                {
                    await Console.Error.WriteLineAsync(
                        $"skipped: install Prometheus; {whyNot}",
                        CancellationToken.None
                    );
                    return Verdicts.Skipped;
                }

                using var credentials = new Credentials();
                (HttpConnection.Token.Value, HttpConnection.Authority.Value) = (
                    credentials.Token,
                    credentials.Authority
                );
                var options = common.Read(parsed, parsed.GetValue(time)) with
                {
                    Nodes = 3,
                    Replicas = 2,
                    Slow = parsed.GetValue(slow),
                };
                options = options with { Soak = new SoakSetup(options.Folder, credentials, options.Time) };
                return await RunCommand.StartAsync(options, FaultList.All, stop);
            }
        );
        return command;
    }
}
