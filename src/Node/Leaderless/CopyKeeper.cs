using RaftCluster.Node.Routing;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Keeps this node's copy in step with what is decided: begins tables, drops those that are gone, and compares with the other copies,
/// all of them after a start, and each once an hour. A copy that lost rows answers reads again when it has compared with so many others
/// that one of them has whatever it once acknowledged. Runs only while there are tables without a leader.
/// </summary>
/// <param name="own">This node's copy.</param>
/// <param name="quorums">Asks the others.</param>
/// <param name="tables">Which tables have no leader.</param>
/// <param name="measures">Told what was exchanged.</param>
/// <param name="time">The clock.</param>
/// <param name="logger">Where it says what it found.</param>
internal sealed partial class CopyKeeper(OwnCopy own, Quorums quorums, TableRouter tables, CopyMeasures measures, TimeProvider time, ILogger logger) : IAsyncDisposable
{
    /// <summary>How often two copies are compared.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromHours(1);

    /// <summary>How often it looks whether there is something to do.</summary>
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<(string Node, long Table), (long At, long Configuration)> _compared = [];
    private readonly Lock _gate = new();
    private Task _running = Task.CompletedTask;
    private long _settledIn = -1;

    /// <summary>
    /// Whether this copy has compared with so many others since the last change of the members that it has every acknowledged write of
    /// before. Only when a majority has may the next voter leave.
    /// </summary>
    public bool IsSettled => Volatile.Read(ref _settledIn) == quorums.Holders.Configuration;

    /// <summary>The definitions of tables may have changed.</summary>
    public void Wake()
    {
        lock (_gate)
        {
            if (_running.IsCompleted && !_stopping.IsCancellationRequested)
            {
                _running = Task.Run(RunAsync);
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        Task running;
        lock (_gate)
        {
            _stopping.Cancel();
            running = _running;
        }

        await running;
        _stopping.Dispose();
    }

    private async Task RunAsync()
    {
        try
        {
            while (tables.Leaderless.Count > 0 || own.IsThere)
            {
                var copy = own.Open();
                foreach (var table in tables.Leaderless)
                {
                    await own.OpenAsync(table.Created).ConfigureAwait(false);
                    if (table.Definition.Conflicts.KeepsAll())
                    {
                        copy.Several.Fill(copy, table.Created, _stopping.Token);
                    }
                }

                foreach (var gone in copy.Tables.States.Keys.Where(tables.IsGone))
                {
                    await copy.ChangeAsync(kept => kept.Without(gone)).ConfigureAwait(false);
                }

                if (tables.Leaderless.Count == 0)
                {
                    return;
                }

                if (quorums.Holders.Own >= 0)
                {
                    await CompareDueAsync(copy).ConfigureAwait(false);
                }
                else if (copy.Tables.States.ContainsValue(true))
                {
                    // Nobody sends it writes: should it have a vote again, it lacks them.
                    await copy.ChangeAsync(kept => kept.States.Keys.Aggregate(kept, (tables, table) => tables.With(table, isComplete: false)))
                        .ConfigureAwait(false);
                }

                await Task.Delay(_look, time, _stopping.Token).ConfigureAwait(false);
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            // The node stops.
        }
    }

    private async Task CompareDueAsync(LocalCopy copy)
    {
        var (all, settled) = (quorums.Holders, true);
        foreach (var table in copy.Tables.States.Keys)
        {
            for (var at = 0; at < all.Nodes.Length; at++)
            {
                var pair = (all.Nodes[at], table);
                if (at == all.Own || (_compared.TryGetValue(pair, out var last) && last.Configuration == all.Configuration && time.GetElapsedTime(last.At) < _period))
                {
                    continue;
                }

                var result = await new Comparison(quorums, copy).RunAsync(pair.Item1, table, _stopping.Token).ConfigureAwait(false);
                measures.Compare(result.Fetched + result.Sent);
                if (result.IsWhole)
                {
                    _compared[pair] = (time.GetTimestamp(), all.Configuration);
                    if (result.Fetched + result.Sent > 0)
                    {
                        Log.Repaired(logger, pair.Item1, result.Rows, result.Fetched, result.Sent);
                    }
                }
            }

            // Whatever this copy acknowledged is on a majority, itself aside: one of so many others has it.
            var others = all.Nodes.Count(node => _compared.TryGetValue((node, table), out var pair) && pair.Configuration == all.Configuration);
            if (!copy.Tables.IsComplete(table) && others >= all.Nodes.Length - all.Majority + 1)
            {
                await copy.ChangeAsync(kept => kept.Has(table) ? kept.With(table, isComplete: true) : kept).ConfigureAwait(false);
                Log.Filled(logger, table);
            }

            settled &= copy.Tables.IsComplete(table) && others >= all.Majority - 1;
        }

        Volatile.Write(ref _settledIn, settled ? all.Configuration : -1);
    }

    private static partial class Log
    {
        [LoggerMessage(1901, LogLevel.Information, "compared {Rows} rows of a table without a leader with {Node}: fetched {Fetched}, sent {Sent}")]
        public static partial void Repaired(ILogger logger, string node, long rows, long fetched, long sent);

        [LoggerMessage(1902, LogLevel.Information, "this node's copy of the leaderless table made at revision {Table} is complete again, and answers reads")]
        public static partial void Filled(ILogger logger, long table);
    }
}
