using System.Threading.Channels;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The background loop for tables without a leader. It keeps this node's replica in line with the table definitions,
/// and starts each job when it is due: comparisons, partition moves, tombstone sweeps and so on. Each job is a separate
/// task, so a silent node blocks no other job. The loop sleeps until such a table exists.
/// </summary>
internal sealed class CopyKeeper(
    CopyParts parts, AntiEntropy entropy, Transition transition, Delivery delivery, TombstoneSweep sweep, CopyRoom room,
    Mover mover, Strays strays, FolderMerge merge, LostTables lost)
    : IAsyncDisposable
{
    private static readonly TimeSpan _look = TimeSpan.FromMilliseconds(500);

    /// <summary>On a low disk, expired rows are swept this often instead of once per period.</summary>
    private static readonly TimeSpan _sweepWhenLow = TimeSpan.FromSeconds(15);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Channel<bool> _wakes = Channel.CreateBounded<bool>(1);
    private readonly Dictionary<string, Task> _jobs = new(StringComparer.Ordinal);
    private Task _running = Task.CompletedTask;
    private long _sweptAt;
    private volatile bool _hasGreeted;

    /// <summary>Starts the loop.</summary>
    public void Start() => _running = BackgroundTasks.RunAsync(
        "leaderless upkeep", OnFailure.Restart, stop => Task.Run(() => RunAsync(stop), stop), _stopping.Token);

    /// <summary>Makes the loop check for work now.</summary>
    public void Wake() => _wakes.Writer.TryWrite(true);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running;
        await Task.WhenAll(_jobs.Values);
        _stopping.Dispose();
    }

    private async Task RunAsync(CancellationToken stop)
    {
        await _wakes.Reader.WaitToReadAsync(stop).ConfigureAwait(false);
        _sweptAt = parts.Time.GetTimestamp();
        await using var timer = parts.Time.CreateTimer(_ => Wake(), null, _look, _look);
        while (await _wakes.Reader.ReadAsync(stop).ConfigureAwait(false))
        {
            if (!await parts.Guard.AdoptAsync().ConfigureAwait(false))
            {
                // The folder is from before a recovery. The other members know which of its tables still belong to the
                // cluster.
                Run("greeting", parts.Witnesses.GreetAsync);
                continue;
            }

            await FollowTablesAsync().ConfigureAwait(false);
            TellWitnesses();
            if (lost.IsDue)
            {
                Run("lost tables", lost.RunAsync);
            }

            if (parts.GivenUp.Pending.Any())
            {
                Run("given-up rows", token => parts.GivenUp.SettleAsync(entropy.Forget, token));
            }

            var all = parts.Gossip.Holders;
            entropy.Prune();
            foreach (var node in parts.Gossip.Members.Where(node => node != parts.Options.Node))
            {
                var asVoters = (all.Own >= 0 || transition.IsWanted(all)) && all.Nodes.Contains(node);
                if (asVoters || parts.Tables.Placed.Count > 0)
                {
                    Run($"compare {node}", token => entropy.CompareDueAsync(node, asVoters, token));
                }
            }

            foreach (var node in all.Own < 0 ? all.Nodes : [])
            {
                Run($"deliver {node}", token => delivery.RunDueAsync(node, token));
            }

            Run("index", IndexAsync);
            Run("strays", strays.RunAsync);
            if (parts.Layouts.Rows.Leads)
            {
                Run("moves", mover.RunAsync);
            }

            if (IsSweepDue())
            {
                Run("sweep", SweepAsync);
            }

            if (parts.Tables.Leaderless.Count > 0 && merge.IsDue)
            {
                Run("merge", merge.RunAsync);
            }

            if (room.IsDue)
            {
                Run("room", token => Task.Run(() => room.GiveBack(token), token));
            }
        }
    }

    private async Task FollowTablesAsync()
    {
        var copy = parts.Own.Open();
        foreach (var table in parts.Tables.Leaderless)
        {
            await parts.Own.OpenAsync(table.Created).ConfigureAwait(false);
            await (Partitions.ArePlaced(table)
                ? parts.Layouts.KeepAsync(table.Created).AsTask()
                : entropy.JudgeAsync(table.Created))
                .ConfigureAwait(false);
        }

        foreach (var gone in copy.Tables.States.Keys.Where(parts.Tables.IsGone))
        {
            await copy.DrainAsync().ConfigureAwait(false);
            parts.Isolated.SaveDropped(gone);
            await copy.ChangeAsync(kept => kept.Without(gone)).ConfigureAwait(false);
        }

        parts.Layouts.Prune(parts.Tables);
        copy.PruneWrites(parts.Tables.IsGone);
        delivery.Prune();
        await parts.Gossip.KeepAsync().ConfigureAwait(false);
        await parts.Guard.KeepAsync().ConfigureAwait(false);
        await parts.Isolated.KeepAsync().ConfigureAwait(false);
        if (parts.Own.Attempts.TakeUnsaved() is { } repeats)
        {
            await copy.NoteAsync(FolderNotes.Repeats, repeats).ConfigureAwait(false);
        }
    }

    private void TellWitnesses()
    {
        if (parts.Tables.Leaderless.Count == 0)
        {
            return;
        }

        var isFirstPass = !_jobs.ContainsKey("first greeting");
        if (!_hasGreeted)
        {
            Run("first greeting", async stop =>
            {
                await parts.Witnesses.GreetAsync(stop).ConfigureAwait(false);
                _hasGreeted = true;
            });
        }

        foreach (var node in isFirstPass ? [] : parts.Witnesses.Untold)
        {
            Run($"mark {node}", token => parts.Witnesses.TellAsync(node, token));
        }
    }

    private async Task IndexAsync(CancellationToken stop)
    {
        foreach (var table in parts.Tables.Leaderless.Where(table => table.Definition.Conflicts.KeepsAll()))
        {
            var copy = await parts.Own.OpenAsync(table.Created).ConfigureAwait(false);
            foreach (var partition in Partitions.Of(table))
            {
                copy.Several.Fill(copy, partition, stop);
            }
        }
    }

    private bool IsSweepDue() => parts.Time.GetElapsedTime(Volatile.Read(ref _sweptAt)) is var since
        && (since >= parts.Options.CompareEvery || (since >= _sweepWhenLow && parts.Options.IsDiskLow()));

    private async Task SweepAsync(CancellationToken stop)
    {
        // The previous sweep may have finished since this one was found due.
        if (IsSweepDue())
        {
            await sweep.RunAsync(stop).ConfigureAwait(false);
            Volatile.Write(ref _sweptAt, parts.Time.GetTimestamp());
        }
    }

    private void Run(string name, Func<CancellationToken, Task> job)
    {
        if (!_jobs.TryGetValue(name, out var before) || before.IsCompleted)
        {
            // A job that fails is due again in the next iteration.
            _jobs[name] = BackgroundTasks.QueueJobAsync($"leaderless {name}", () => job(_stopping.Token));
        }
    }
}
