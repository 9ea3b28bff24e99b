using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Regions;

/// <summary>Clients that add to counters, and retry as the product's clients do.</summary>
internal sealed class Adders(World world)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentQueue<Addition> _additions = [];
    private int _serial;

    /// <summary>Adds 1 to a new counter, and retries until it knows the outcome or its time is over.</summary>
    /// <param name="caller">The client.</param>
    /// <param name="table">The table.</param>
    /// <param name="home">The region with whose name the key begins.</param>
    /// <param name="lose">Holds up the first successful response, which is then lost; null to lose none.</param>
    /// <param name="end">Ends the retries.</param>
    public async Task<Told> AddAsync(Caller caller, string table, Region home, Func<Task>? lose, CancellationToken end)
    {
        var (key, began) = ($"{home}/sum-{Interlocked.Increment(ref _serial)}", Stopwatch.GetTimestamp());
        var (successes, isInDoubt, told) = (new List<Success>(), false, (Told?)null);
        while (told is null)
        {
            var age = Stopwatch.GetElapsedTime(began);
            var (answer, wasSent) = await caller.SendAsync(
                "POST",
                "/v1/txn",
                SharedTables.Addition(table, key),
                ("Idempotency-Key", key),
                ("Idempotency-Repeat", isInDoubt ? $"true; age={(long)age.TotalMilliseconds}" : "false")
            );
            if (answer is { Status: 200 })
            {
                successes.Add(SuccessOf(answer));
                if (lose is not null && successes.Count == 1)
                {
                    await lose();
                    answer = null;
                }
            }

            if (answer is { Status: < 500 and not 429 })
            {
                world.Expect(answer.Status == 200, $"an addition to {table} gets {answer.Text}");
                told = answer.Status == 200 ? Told.Done : Told.Rejected;
                break;
            }

            isInDoubt |= wasSent && answer?.Outcome != "not-applied";
            await Until.PassedAsync(_pause, end);
            if (age > _timeout || end.IsCancellationRequested)
            {
                told = isInDoubt ? Told.Unknown : Told.Rejected;
            }
        }

        _additions.Enqueue(new(table, key, told.Value, successes));
        return told.Value;
    }

    /// <summary>Checks every counter, once the sites are equal.</summary>
    /// <returns>A summary.</returns>
    public async Task<string> JudgeAsync()
    {
        foreach (var table in _additions.GroupBy(addition => addition.Table))
        {
            var rows = await world.Regions[0].RowsAsync(table.Key);
            foreach (var addition in table)
            {
                var sum = rows.TryGetValue(addition.Key, out var row) ? row.GetProperty("v").GetInt32() : 0;
                world.Expect(addition.IsRight(sum), $"the sum is {sum} for {addition}");
            }
        }

        var told = _additions.ToLookup(addition => addition.Told);
        var moved = _additions.Count(addition =>
            addition.Successes is [var first, .., { IsReplay: true } last] && first.Site != last.Site
        );
        return $"additions: {told[Told.Done].Count()} done, {told[Told.Rejected].Count()} rejected, "
            + $"{told[Told.Unknown].Count()} unknown; {moved} replayed at another site";
    }

    private static Success SuccessOf(HttpAnswer answer) =>
        new(
            Caller.RegionOf(answer),
            JsonElement.Parse(answer.Body).GetProperty("results")[0].GetProperty("value").GetInt32(),
            answer.Headers.ContainsKey("Raft-Replayed")
        );
}
