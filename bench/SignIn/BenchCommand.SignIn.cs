using System.CommandLine;
using RaftCluster.Bench.Pairs;
using RaftCluster.Bench.SignIn;

namespace RaftCluster.Bench;

/// <content>The processor time of a JWT beside that of a token.</content>
internal static partial class BenchCommand
{
    private static Command SignInCost()
    {
        var pairs = Number("--pairs", "How many pairs of rounds.", 20, Ratio.FewestPairs, 1_000);
        var gets = Number("--gets", "How many gets a round has.", 100_000, 1_000, 10_000_000);
        var (folder, program) = RecoveryOptions();
        var command = new Command("sign-in", "Compares a get with a cached JWT with a get with a token.")
        {
            pairs,
            gets,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(() =>
                    new SignInRun(
                        parsed.GetValue(program) ?? Repository.Node(),
                        DataFolderIn(parsed.GetRequiredValue(folder)),
                        parsed.GetValue(gets)
                    ).MeasureAsync(parsed.GetValue(pairs), stop)
                )
        );
        return command;
    }
}
