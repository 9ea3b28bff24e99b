using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Hinted handoff: remembers which writes another replica has missed, and sends it those rows as soon as it responds
/// again. Each such replica has its own task.
/// </summary>
/// <param name="parts">This node's replica, and the connections to the others.</param>
/// <param name="overflowed">
/// Called for a node whose hints have overflowed or were lost, so that a comparison must repair it.
/// </param>
internal sealed class HandOff(CopyParts parts, Action<string> overflowed) : IAsyncDisposable
{
    private const int MostAtOnce = 1000;
    private const int BytesAtOnce = 4 << 20;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();
    private readonly Dictionary<string, (Hints Hints, Task Running)> _nodes = new(StringComparer.Ordinal);

    /// <summary>The number of pending hints for each node.</summary>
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

    /// <summary>
    /// Records that a node missed a write. Unless <paramref name="isKeptHere"/>, this node also stores the row now, to
    /// send it later.
    /// </summary>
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
                // While the node does not respond, a single row probes whether it is back.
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
            // This node is stopping. It compares its replica with the others when it restarts.
        }
        catch
        {
            // The hints in flight are lost, so a comparison must find their rows.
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

    /// <returns>How many of the leading keys no longer need a hint.</returns>
    private async Task<int> BringAsync(string node, List<byte[]> places)
    {
        var copy = parts.Own.Open();
        await copy.DrainAsync().ConfigureAwait(false);
        var generation = parts.Gossip.Facts.Generation;
var writes = new List<CopyRequest>();
var count = 0;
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
