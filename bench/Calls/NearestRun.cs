using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Bench.Calls;

/// <summary>
/// Four clients write rows and read them back at the nearest nodes, until standard input ends. It then prints the
/// number of reads that each node has served. A call that fails, or misses its session's write, ends the program.
/// </summary>
internal static class NearestRun
{
    internal static async Task RunAsync(Uri endpoint, CancellationToken stop)
    {
        var served = new ConcurrentDictionary<string, int>();
        var input = Task.Factory.StartNew(
            Console.In.ReadToEnd,
            stop,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
        await Task.WhenAll(Enumerable.Range(0, 4).Select(number => CallAsync($"nearest/{number}")));
        Console.WriteLine(JsonSerializer.Serialize(served));

        async Task CallAsync(string key)
        {
            using var client = new RaftClusterClient(
                new RaftClusterOptions
                {
                    Endpoints = [endpoint],
                    ReadFrom = ReadFrom.Nearest,
                    Consistency = Consistency.Session,
                }
            );
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
            do
            {
                var value = Guid.NewGuid().ToByteArray();
                await client.PutAsync(key, value, cancellation: stop);
                for (var count = 0; count < 10; count++)
                {
                    var read = await client.GetAsync(key, cancellation: stop);
                    if (read.Row is not { } row || !row.Value.Span.SequenceEqual(value))
                    {
                        throw new InvalidDataException($"{read.Source.Node} has missed a session's write");
                    }

                    served.AddOrUpdate(read.Source.Node!, 1, static (_, reads) => reads + 1);
                }
            } while (!input.IsCompleted && await pace.WaitForNextTickAsync(stop));
        }
    }
}
