using System.CommandLine;
using RaftCluster.Bench.Devices;

namespace RaftCluster.Bench;

/// <content>The command <c>devices</c>.</content>
internal static partial class BenchCommand
{
    private static Command OfDevices()
    {
        var writes = Number("--writes", "How many writes a device makes offline.", 10_000, 1, 1_000_000);
        var rows = Number(
            "--rows",
            "How many rows a new device downloads. pouchdb-server downloads the writes.",
            100_000,
            1,
            10_000_000
        );
        var pouch = new Option<FileInfo>("--pouchdb")
        {
            Description = "Also measures this program of pouchdb-server.",
        }.AcceptExistingOnly();
        var command = new Command("devices", "Measures a device's upload of offline writes, and its first download.")
        {
            writes,
            rows,
            pouch,
        };
        return WithNode(
            command,
            async (parsed, node, data, stop) =>
            {
                var run = new DevicesRun(data, parsed.GetValue(writes), parsed.GetValue(rows), stop);
                Console.WriteLine(DevicesRun.Head);
                Console.WriteLine(await run.MeasureAsync(node));
                if (parsed.GetValue(pouch) is { } server)
                {
                    Console.WriteLine(await run.MeasurePouchAsync(server.FullName));
                }
            }
        );
    }
}
