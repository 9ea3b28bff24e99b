using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Reads one page of a key range of a placed table. It picks a quorum of owners for each partition, and sends each node
/// one request for all of its partitions.
/// </summary>
/// <param name="parts">The shared services.</param>
/// <param name="server">Sends requests to any replica.</param>
/// <param name="table">The table.</param>
/// <param name="range">The remaining range, as storage keys without a partition.</param>
/// <param name="options">How many owners of each partition must respond.</param>
internal sealed class PlacedPage(CopyParts parts, CopyServer server, Table table, PlaceRange range, RowOptions options)
{
    /// <summary>After this long, other owners are queried too.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(250);

    private readonly Progress[] _partitions = new Progress[Partitions.CountOf(table)];
    private readonly List<Asked> _asked = [];

    /// <summary>An empty page of the complete range, and the pages of the nodes that have responded.</summary>
    public List<CopyPage> Pages { get; } = [new(range, [])];

    /// <summary>The error if some partition has too few responses for these options; otherwise null.</summary>
    public RowOutcome.TooFewCopies? Lack(RowOptions asked)
    {
        foreach (var (holders, done) in _partitions.Select(one => (one.Holders, one.Done)))
        {
            var quorum = asked.QuorumOf(holders, isWrite: false);
            if (!quorum.IsReachedBy(done) && !(quorum.IsSloppy && (done & holders.Current) != 0))
            {
                return new RowOutcome.TooFewCopies(quorum.Count(done), quorum.Needed, holders.Copies);
            }
        }

        return null;
    }

    /// <summary>Sends requests until each partition has its quorum, or no owner is left to try.</summary>
    /// <param name="share">The memory for the pages. The read stops when that is too small.</param>
    /// <param name="cancellation">Cancels the wait.</param>
    public async Task GatherAsync(RecordReservation? share, CancellationToken cancellation)
    {
        while (!Ask() && _asked.Count > 0 && !cancellation.IsCancellationRequested
            && !(Lack(options) is null && _asked.TrueForAll(one => IsDown(one.Node))))
        {
            Task any = Task.WhenAny(_asked.Select(one => one.Answer));
            await any.WaitAsync(_late, parts.Time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!any.IsCompleted)
            {
                Array.ForEach(_partitions, one => one.Hoped = 0);
            }

            foreach (var ended in _asked.FindAll(one => one.Answer.IsCompleted))
            {
                _asked.Remove(ended);
                Take(ended, await ended.Answer.ConfigureAwait(false));
            }

            // A reservation covers the pages of two replicas.
            var longest = Pages.Max(page => page.Bytes);
var all = Pages.Sum(page => page.Bytes);
            if (share?.TryCover(Math.Max(longest, all / 2)) == false)
            {
                return;
            }
        }
    }

    /// <summary>
    /// Sends requests to as many more owners as each partition needs. A partition that has moved meanwhile starts over.
    /// </summary>
    /// <returns>Whether all partitions have their quorums.</returns>
    private bool Ask()
    {
        var wanted = new List<(Progress Partition, int At)>();
var isReached = true;
        for (var number = 0; number < _partitions.Length; number++)
        {
            var holders = parts.HoldersOf(CopyKey.Partition(table.Created, number));
            if (_partitions[number]?.Holders.Step != holders.Step)
            {
                _partitions[number] = new Progress(number, holders);
            }

            var one = _partitions[number];
var quorum = options.QuorumOf(holders, isWrite: false);
            isReached &= quorum.IsReachedBy(one.Done);
            foreach (var at in parts.Peers.Order(holders, PeerChannel.CopyReads).Prepend(holders.Own))
            {
                if (at >= 0 && (one.Tried & (1ul << at)) == 0 && !quorum.IsReachedBy(one.Done | one.Hoped))
                {
                    one.Tried |= 1ul << at;
                    one.Hoped |= IsDown(holders.Nodes[at]) ? 0 : 1ul << at;
                    wanted.Add((one, at));
                }
            }
        }

        foreach (var node in wanted.GroupBy(one => one.Partition.Holders.Nodes[one.At]))
        {
            var request = PartitionList.Request(range, node.Select(one => one.Partition.Number));
            var answer = Task.Run(
                () => server.AskAsync(node.Key, [request], CancellationToken.None, PeerChannel.CopyReads));
            _asked.Add(new Asked(node.Key, [.. node], answer));
        }

        return isReached;
    }

    private void Take(Asked asked, CopyAnswer[]? answers)
    {
        foreach (var (partition, at) in asked.Partitions)
        {
            partition.Hoped &= ~(1ul << at);
            partition.Done |= answers is [var answer] && partition.Holders.IsFrom(at, answer) ? 1ul << at : 0;
        }

        if (answers is [var told])
        {
            Pages.Add(PartitionList.Read(range, told));
        }
    }

    private bool IsDown(string node) =>
        node != parts.Options.Node && parts.Peers.To(node, PeerChannel.CopyReads).IsDown;

    private sealed record Asked(string Node, List<(Progress Partition, int At)> Partitions, Task<CopyAnswer[]?> Answer);

    /// <summary>
    /// The owners of a partition, as masks: those that were queried, are expected to respond soon, and have responded.
    /// </summary>
    private sealed class Progress(int number, HolderSet holders)
    {
        public int Number => number;

        public HolderSet Holders => holders;

        public ulong Tried { get; set; }

        public ulong Hoped { get; set; }

        public ulong Done { get; set; }
    }
}
