using System.CommandLine;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench;

/// <content>Small changes of large merged rows that two sites share.</content>
internal static partial class BenchCommand
{
    private static Command MergedRows()
    {
        var sizes = List(
            "--elements",
            "Numbers of elements in the row.",
            "4800,48000",
            name => Number(name, 100, 100_000)
        );
        var names = string.Join(", ", RowEdit.All.Select(static edit => edit.Name));
        var edits = List(
            "--edits",
            $"What a write changes: {names}.",
            "add,map",
            name => RowEdit.All.FirstOrDefault(edit => edit.Name == name) ?? throw new FormatException($"use {names}")
        );
        var writes = Number("--writes", "How many writes are measured for each line.", 12, 2, 96);
        var command = new Command("merged-rows", "Measures what a small change of a large merged row costs two sites.")
        {
            sizes,
            edits,
            writes,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                await using var run = new MergedRowsRun(node, data, stop);
                await run.StartAsync();
                Console.WriteLine(MergedRowsRun.Head);
                foreach (var edit in parsed.GetRequiredValue(edits))
                {
                    foreach (var size in parsed.GetRequiredValue(sizes))
                    {
                        await run.MeasureAsync(edit, size, parsed.GetValue(writes));
                    }
                }
            }
        );
    }
}
