using RaftCluster.Node.Consensus;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>Reads one page of a placed table. It picks a quorum of each partition, and asks each node once.</summary>
/// <param name="parts">The ways to the copies.</param>
/// <param name="server">Asks any copy.</param>
/// <param name="table">The table.</param>
/// <param name="range">What is left of it, with the places of a table of all voters.</param>
/// <param name="options">How many holders of each partition must answer.</param>
internal sealed class PlacedPage(CopyParts parts, CopyServer server, Table table, PlaceRange range, RowOptions options)
{
    /// <summary>After so long other holders are asked too.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(250);

    private readonly Progress[] _partitions = new Progress[Partitions.CountOf(table)];
    private readonly List<Asked> _asked = [];

    /// <summary>An empty page of the whole range, and the pages of the nodes that have answered.</summary>
    public List<CopyPage> Pages { get; } = [new(range, [])];

    /// <summary>Why some partition has too few answers for some options; null when none has.</summary>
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

    /// <summary>Asks until each partition has its quorum, or nobody is left to ask.</summary>
    /// <param name="share">The memory for the pages. It stops asking when that is too small.</param>
    /// <param name="cancellation">Ends the wait.</param>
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

            // A share has room for the pages of two copies.
            var (longest, all) = (Pages.Max(page => page.Bytes), Pages.Sum(page => page.Bytes));
            if (share?.TryCover(Math.Max(longest, all / 2)) == false)
            {
                return;
            }
        }
    }

    /// <summary>Asks as many more holders as each partition needs. One that has moved meanwhile begins anew.</summary>
    /// <returns>Whether all partitions have their quorums.</returns>
    private bool Ask()
    {
        var (wanted, isReached) = (new List<(Progress Partition, int At)>(), true);
        for (var number = 0; number < _partitions.Length; number++)
        {
            var holders = parts.HoldersOf(CopyKey.Partition(table.Created, number));
            if (_partitions[number]?.Holders.Step != holders.Step)
            {
                _partitions[number] = new Progress(number, holders);
            }

            var (one, quorum) = (_partitions[number], options.QuorumOf(holders, isWrite: false));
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

    /// <summary>The holders of a partition that were asked, that are expected to answer soon, and that have.</summary>
    private sealed class Progress(int number, HolderSet holders)
    {
        public int Number => number;

        public HolderSet Holders => holders;

        public ulong Tried { get; set; }

        public ulong Hoped { get; set; }

        public ulong Done { get; set; }
    }
}
