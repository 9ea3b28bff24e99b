using System.CommandLine;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Pairs;

namespace RaftCluster.Bench;

/// <content>The cost of one build beside another.</content>
internal static partial class BenchCommand
{
    private static Command InPairs()
    {
        var before = new Option<string>("--before")
        {
            Description = "The build of the node to compare with.",
            Required = true,
        };
        var works = List("--work", PairsWork.Names + ".", "put,get-linearizable,get-local,txn", PairsWork.Parse);
        var pairs = Number("--pairs", "How many pairs of new clusters each work gets.", 12, Ratio.FewestPairs, 1_000);
        var turns = Number("--turns", "How often the two clusters of a pair take turns.", 24, 1, 1_000);
        var starts = Number("--starts", "How many pairs of starts are timed; under 6 for none.", 60, 0, 1_000);
        var keys = Number("--keys", "How many rows.", 10_000, WorkNames.TransactionKeys, 10_000_000);
        var (folder, program) = RecoveryOptions();
        var command = new Command(
            "pairs",
            "Compares two builds: what a request or an idle second costs, and the time of a start."
        )
        {
            before,
            works,
            pairs,
            turns,
            starts,
            keys,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(() =>
                    new PairsRun(
                        new PairsOptions(
                            parsed.GetValue(program) ?? Repository.Node(),
                            parsed.GetRequiredValue(before),
                            parsed.GetRequiredValue(works),
                            parsed.GetValue(pairs),
                            parsed.GetValue(turns),
                            parsed.GetValue(starts),
                            parsed.GetValue(keys),
                            DataFolderIn(parsed.GetRequiredValue(folder))
                        )
                    ).MeasureAsync(stop)
                )
        );
        return command;
    }
}
