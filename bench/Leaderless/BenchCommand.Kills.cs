using System.CommandLine;
using RaftCluster.Bench.Leaderless;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench;

/// <content>The wait of requests to a table without a leader when another node dies.</content>
internal static partial class BenchCommand
{
    private static Command Kills()
    {
        var work = new Option<string>("--work")
        {
            Description = "The clients' requests.",
            DefaultValueFactory = _ => "put-copied",
        };
        work.AcceptOnlyFromAmong("put-copied", "put-copied-1", "put-table");
        var repeat = Number("--repeat", "How many kills.", 6, 1, 1_000);
        var duration = Span("--duration", "How long requests are timed before a kill, and after it.", "2s");
        var warmUp = Span("--warmup", "How long the clients work before that.", "8s");
        var (folder, program) = RecoveryOptions();
        var command = new Command(
            "kills",
            "Measures the slowest write of four clients before and after another node is killed."
        )
        {
            work,
            repeat,
            duration,
            warmUp,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(
                    WithProductsAsync(
                        "raft",
                        Products(parsed.GetValue(program), etcd: "", parsed.GetRequiredValue(folder), []),
                        products =>
                            new KillRun(
                                products[0],
                                WorkNames.Parse(parsed.GetRequiredValue(work)),
                                parsed.GetValue(duration)
                            ).MeasureAsync(parsed.GetValue(repeat), parsed.GetValue(warmUp), stop)
                    )
                )
        );
        return command;
    }
}
