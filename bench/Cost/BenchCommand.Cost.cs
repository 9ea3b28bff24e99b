using System.CommandLine;
using RaftCluster.Bench.Cost;

namespace RaftCluster.Bench;

/// <content>Processor time beside etcd.</content>
internal static partial class BenchCommand
{
    private static Command CostBesideEtcd()
    {
        var only = List("--only", "The rows of the table.", string.Join(',', CostRow.All), CostRow.Parse);
        var rows = Number("--rows", "How many rows; rounded down to hundreds.", 500_000, 5_000, 10_000_000);
        var scale = Number("--scale", "The length of the rounds, in per cent.", 100, 1, 1_000);
        var etcd = new Option<string>("--etcd")
        {
            Description = "The etcd program.",
            DefaultValueFactory = _ => "etcd",
        };
        var token = new Option<bool>("--token")
        {
            Description = "This product's requests show a token without limits.",
        };
        var (folder, program) = RecoveryOptions();
        var command = new Command("cost", "Compares processor time with etcd's, request by request.")
        {
            only,
            rows,
            scale,
            etcd,
            token,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                OrOneLineAsync(() =>
                    new CostRun(
                        parsed.GetValue(program) ?? Repository.Node(),
                        parsed.GetRequiredValue(etcd),
                        DataFolderIn(parsed.GetRequiredValue(folder)),
                        parsed.GetValue(rows) / CostClient.Batch * CostClient.Batch,
                        parsed.GetValue(scale) / 100.0
                    )
                    {
                        UsesToken = parsed.GetValue(token),
                    }.MeasureAsync(parsed.GetRequiredValue(only), stop)
                )
        );
        return command;
    }
}
