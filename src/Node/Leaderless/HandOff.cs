using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>Hinted hand-off: brings rows to a copy that missed their writes, as soon as it answers. Each such copy has a task of its own.</summary>
/// <param name="parts">This node's copy, and the ways to the others.</param>
/// <param name="overflowed">Told of a node that lacks more than hints can say.</param>
internal sealed class HandOff(CopyParts parts, Action<string> overflowed) : IAsyncDisposable
{
    private const int MostAtOnce = 1000;
    private const int BytesAtOnce = 4 << 20;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (Hints Hints, Task Running)> _nodes = new(StringComparer.Ordinal);

    /// <summary>How many rows wait, by the node that lacks them.</summary>
    public IReadOnlyDictionary<string, int> Waiting
    {
        get
        {
            lock (_gate)
            {
                return _nodes.ToDictionary(one => one.Key, one => one.Value.Hints.Count, StringComparer.Ordinal);
            }
        }
    }

    /// <summary>Notes that a node missed a write. A node that is no holder keeps the row now.</summary>
    public void Miss(string node, in CopyRequest write, bool isKeptHere)
    {
        if (node == parts.Options.Node || !parts.Gossip.Members.Contains(node))
        {
            // That disk is gone, and a move replaces it.
            return;
        }

        if (!isKeptHere)
        {
            parts.Own.Open().Write(parts.Admit(write).Write, static _ => { }, write.Length);
        }

        lock (_gate)
        {
            if (_stopping.IsCancellationRequested)
            {
                return;
            }

            if (!_nodes.TryGetValue(node, out var lacking))
            {
                var hints = new Hints();
                var running = BackgroundTasks.RunAsync(
                    "hinted handoff", OnFailure.Restart,
                    _ => Task.Run(() => RunAsync(node, hints), CancellationToken.None), _stopping.Token);
                _nodes[node] = lacking = (hints, running);
            }

            if (lacking.Hints.Add(write.Place))
            {
                return;
            }
        }

        overflowed(node);
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        Task running;
        lock (_gate)
        {
            running = Task.WhenAll(_nodes.Values.Select(one => one.Running));
        }

        await running;
        _stopping.Dispose();
    }

    private async Task RunAsync(string node, Hints hints)
    {
        try
        {
            for (var answers = false; !IsDone(node, hints);)
            {
                // One row finds out whether the node is back.
                await Task.Delay(answers ? TimeSpan.Zero : _pause, parts.Time, _stopping.Token).ConfigureAwait(false);
                var places = hints.Take(answers ? MostAtOnce : 1);
                var brought = await BringAsync(node, places).ConfigureAwait(false);
                answers = brought > 0;
                if (!hints.Return(places[brought..]))
                {
                    overflowed(node);
                }
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            // The node stops. It compares its copy with the others when it is back.
        }
        catch
        {
            // The hints that were under way are lost, so a comparison must find their rows.
            overflowed(node);
            throw;
        }
    }

    private bool IsDone(string node, Hints hints)
    {
        var isMember = parts.Gossip.Members.Contains(node);
        lock (_gate)
        {
            return (hints.Count == 0 || !isMember) && _nodes.Remove(node);
        }
    }

    /// <returns>How many of the first places need no hint any more.</returns>
    private async Task<int> BringAsync(string node, List<byte[]> places)
    {
        var copy = parts.Own.Open();
        await copy.DrainAsync().ConfigureAwait(false);
        var (generation, writes, count) = (parts.Gossip.Facts.Generation, new List<CopyRequest>(), 0);
        for (var bytes = 0; count < places.Count && bytes < BytesAtOnce; count++)
        {
            if (parts.HoldersOf(CopyKey.PartitionOf(places[count])).Nodes.Contains(node)
                && !parts.GivenUp.Blocks(CopyKey.TableOf(places[count]))
                && copy.Find(places[count]) is { IsEmpty: false } record)
            {
                writes.Add(CopyRequest.Write(places[count], record, generation));
                bytes += record.Length;
            }
        }

        if (await parts.Peers.AskAllAsync(node, writes, _stopping.Token).ConfigureAwait(false) is null)
        {
            return 0;
        }

        parts.Measures.ByHandOff.Add(writes.Count);
        return count;
    }
}
