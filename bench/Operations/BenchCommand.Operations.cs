using System.CommandLine;
using RaftCluster.Bench.Operations;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench;

/// <content>Every writing operation, many times and at its largest size.</content>
internal static partial class BenchCommand
{
    private static Command EveryOperation()
    {
        var cases = OperationCase.ReadAll();
        var only = List(
            "--only",
            "The cases to run.",
            string.Join(',', cases.Select(static one => one.Name)),
            name => cases.Find(one => one.Name == name) ?? throw new FormatException($"there is no case '{name}'")
        );
        var rounds = Number("--rounds", "How often each operation is repeated.", 10_000, 0, 1_000_000);
        var megabytes = Number("--megabytes", "The size of the rows that are stored first.", 300, 0, 100_000);
        var maxWait = Number("--max-wait", "The milliseconds beyond which a wait is a stall.", 100, 1, 60_000);
        var roundsOnly = new Option<bool>("--rounds-only") { Description = "Leaves out the largest requests." };
        return WithNode(
            new Command("operations", "Repeats every writing operation, and reports what grows or stalls others.")
            {
                only,
                rounds,
                megabytes,
                maxWait,
                roundsOnly,
            },
            async (parsed, node, data, stop) =>
            {
                await using var eu = new RaftServers(
                    node,
                    Path.Combine(data, "eu"),
                    ["--site", "eu", "--webhook-allow", "127.0.0.1"]
                );
                await using var us = new RaftServers(node, Path.Combine(data, "us"), "--site", "us") { Count = 1 };
                await eu.StartAsync(stop);
                await us.StartAsync(stop);
                await eu.PutAsync("/v1/sites/us", $$"""{"urls":["http://{{us.Nodes[0]}}"]}""", stop);
                await us.PutAsync("/v1/sites/eu", $$"""{"urls":["http://{{eu.Nodes[0]}}"]}""", stop);

                using var sender = new StepSender(eu.Nodes[0], us.Nodes[0], stop);
                var run = new OperationsRun(eu, sender, parsed.GetValue(maxWait), stop);
                await run.LoadAsync(parsed.GetValue(megabytes));
                Console.WriteLine(OperationsRun.Head);
                foreach (var one in parsed.GetRequiredValue(only))
                {
                    await run.RunAsync(one, parsed.GetValue(rounds), withLargest: !parsed.GetValue(roundsOnly));
                }

                await run.IdleAsync();
                if (run.Findings > 0)
                {
                    throw new IOException($"{run.Findings} lines have a finding");
                }
            }
        );
    }
}
