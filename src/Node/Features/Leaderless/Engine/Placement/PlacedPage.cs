using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Reads one page of a key range of a placed table. Such a table spreads its keys over partitions by their hash, and
/// each partition is stored by some members, its owners. Any partition may have rows of the range. So this picks a
/// quorum of owners for each partition, and sends each node one request for all of its partitions. The caller merges
/// the nodes' <see cref="Pages"/>.
/// </summary>
/// <remarks>
/// For example, with r=2, one partition is on {A, B, C} and another on {B, C, D}. Node A reads the first from itself
/// and B, and the second from B and C. So B gets one request for both. If B fails or is late, the next
/// round asks C for the first partition, and D for the second.
/// </remarks>
/// <param name="range">
/// The remaining range, as storage keys that start with the table's id instead of a partition's.
/// </param>
/// <param name="options">How many owners of each partition must respond.</param>
internal sealed class PlacedPage(
    LeaderlessServices services,
    ReplicaServer server,
    Table table,
    StorageKeyRange range,
    RowOptions options
)
{
    /// <summary>After this long, other owners are queried too.</summary>
    private static readonly TimeSpan _lateAfter = TimeSpan.FromMilliseconds(250);

    // For each partition, by its number: which of its owners were queried, and which have responded. Each is a bit
    // mask over the owners' indexes. The entries are null until the first RequestMissingResponses.
    private readonly Progress[] _partitions = new Progress[Partitions.CountOf(table)];
    private readonly List<PendingRequest> _pending = [];

    /// <summary>
    /// The pages of the nodes that have responded. The first is an empty page of the complete range, so that the list
    /// can always be merged.
    /// </summary>
    public List<ReplicaPage> Pages { get; } = [new(range, [])];

    /// <summary>The error if some partition has too few responses in <see cref="ReadAsync"/>; otherwise null.</summary>
    /// <param name="requested">Usually the read's own options. A backup reads more than it requires.</param>
    public RowOutcome.TooFewReplicas? CheckQuorums(RowOptions requested)
    {
        foreach (var partition in _partitions)
        {
            var replicaSet = partition.ReplicaSet;
            var responded = partition.Responded;
            var quorum = requested.QuorumOf(replicaSet, isWrite: false);
            // A sloppy read accepts a single response, but not from a new owner that may still be fetching the rows.
            // Current is the mask of the owners without those new ones.
            var isMetSloppily = quorum.IsSloppy && (responded & replicaSet.Current) != 0;
            if (!quorum.IsReachedBy(responded) && !isMetSloppily)
            {
                return new RowOutcome.TooFewReplicas(quorum.Count(responded), quorum.Needed, replicaSet.Replicas);
            }
        }

        return null;
    }

    /// <summary>Sends requests until each partition has its quorum, or no owner is left to try.</summary>
    /// <remarks>The caller learns from <see cref="CheckQuorums"/> whether the read has succeeded.</remarks>
    /// <param name="reservation">The memory for the pages; null for no limit. If too small, the read stops.</param>
    public async Task ReadAsync(RecordReservation? reservation, CancellationToken cancellation)
    {
        while (true)
        {
            var haveAllQuorums = RequestMissingResponses();
            if (haveAllQuorums || !IsWorthWaiting(cancellation))
            {
                return;
            }

            Task anyResponse = Task.WhenAny(_pending.Select(request => request.Response));
            await anyResponse
                .WaitAsync(_lateAfter, services.Time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!anyResponse.IsCompleted)
            {
                // The queried owners are late. Stop counting on them, so that the next iteration queries others.
                Array.ForEach(_partitions, partition => partition.Expected = 0);
            }

            foreach (var ended in _pending.FindAll(request => request.Response.IsCompleted))
            {
                _pending.Remove(ended);
                Receive(ended, await ended.Response);
            }

            if (!FitsMemory(reservation))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Whether the pages so far fit the reserved memory, which <c>TryCover</c> enlarges if the budget allows.
    /// </summary>
    /// <remarks>
    /// A reservation is made for a read of two replicas: <c>TryCover</c> takes the length of one page, and reserves for
    /// two such pages and their merge. Here more nodes may respond, so it gets half of the total. Four pages of 1 MiB
    /// count as two of 2 MiB.
    /// </remarks>
    private bool FitsMemory(RecordReservation? reservation)
    {
        var largestPage = Pages.Max(page => page.Bytes);
        var halfOfTotal = Pages.Sum(page => page.Bytes) / 2;
        return reservation is null || reservation.TryCover(Math.Max(largestPage, halfOfTotal));
    }

    /// <summary>
    /// Sends requests to as many more owners as each partition needs. A partition that has moved meanwhile starts over.
    /// </summary>
    /// <returns>Whether all partitions have their quorums.</returns>
    private bool RequestMissingResponses()
    {
        var targets = new List<Owner>();
        var haveAllQuorums = true;
        for (var number = 0; number < _partitions.Length; number++)
        {
            var replicaSet = services.ReplicasOf(StorageKeys.Partition(table.Created, number));
            // Start at the first call, and again when the partition's layout has changed.
            if (_partitions[number]?.ReplicaSet.Version != replicaSet.Version)
            {
                _partitions[number] = new Progress(number, replicaSet);
            }

            var partition = _partitions[number];
            var quorum = options.QuorumOf(replicaSet, isWrite: false);
            haveAllQuorums &= quorum.IsReachedBy(partition.Responded);
            ChooseOwners(partition, replicaSet, quorum, targets);
        }

        foreach (var ofNode in targets.GroupBy(owner => owner.Node))
        {
            SendRequest(ofNode.Key, [.. ofNode]);
        }

        return haveAllQuorums;
    }

    /// <summary>Sends a node one request for all the partitions of which it was chosen as an owner.</summary>
    private void SendRequest(string node, List<Owner> owners)
    {
        var request = PartitionList.Request(range, owners.Select(owner => owner.Partition.Number));
        // The node may be this one. Task.Run keeps a read of the local replica from delaying the other requests.
        var response = Task.Run(() =>
            server.RequestAsync(node, [request], CancellationToken.None, PeerChannel.CopyReads)
        );
        _pending.Add(new PendingRequest(node, owners, response));
    }

    /// <summary>
    /// Adds owners of a partition to <paramref name="targets"/>, this node first, until those that have responded or
    /// are expected to are a quorum.
    /// </summary>
    private void ChooseOwners(Progress partition, ReplicaSet replicaSet, Quorum quorum, List<Owner> targets)
    {
        // The indexes of the other owners, those that are neither late nor down first.
        var others = services.Peers.OrderByPreference(replicaSet, PeerChannel.CopyReads);
        foreach (var index in others.Prepend(replicaSet.LocalIndex))
        {
            // The local index is -1 if this node is no owner.
            var isUnqueriedOwner = index >= 0 && (partition.Queried & (1ul << index)) == 0;
            if (isUnqueriedOwner && !quorum.IsReachedBy(partition.Responded | partition.Expected))
            {
                partition.Queried |= 1ul << index;
                // An owner that seems down is queried but not expected, so that another one is queried too.
                partition.Expected |= IsDown(replicaSet.Nodes[index]) ? 0 : 1ul << index;
                targets.Add(new Owner(partition, index));
            }
        }
    }

    /// <summary>
    /// Whether a response may still come that the read needs. A sloppy read that has enough does not wait for nodes
    /// that seem down, nor does a strict one with <c>SkipsDown</c>.
    /// </summary>
    private bool IsWorthWaiting(CancellationToken cancellation)
    {
        if (_pending.Count == 0 || cancellation.IsCancellationRequested)
        {
            return false;
        }

        var waitsForDown = options is not { SkipsDown: true, Sloppy: false } && CheckQuorums(options) is not null;
        return waitsForDown || !_pending.TrueForAll(request => IsDown(request.Node));
    }

    /// <summary>
    /// Counts a node's response for each partition that it was queried for, and keeps its page.
    /// <paramref name="responses"/> is null if the request failed, and otherwise has the one response.
    /// </summary>
    private void Receive(PendingRequest requested, ReplicaResponse[]? responses)
    {
        foreach (var (partition, index) in requested.Owners)
        {
            partition.Expected &= ~(1ul << index);
            // A node that has lost its disk responds with another disk id than the layout names, and does not count.
            if (responses is [var response] && partition.ReplicaSet.IsFromExpectedDisk(index, response))
            {
                partition.Responded |= 1ul << index;
            }
        }

        // The page is kept even if it counts for no quorum. Records are merged, so an older one hides no newer one.
        if (responses is [var reply])
        {
            Pages.Add(PartitionList.Read(range, reply));
        }
    }

    /// <summary>Whether another node seems down, judging by this node's earlier reads from it.</summary>
    private bool IsDown(string node) =>
        node != services.Options.Node && services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown;

    /// <summary>One owner of one partition, by its index in that partition's replica set.</summary>
    private readonly record struct Owner(Progress Partition, int Index)
    {
        public string Node => Partition.ReplicaSet.Nodes[Index];
    }

    /// <summary>A request to one node, which it serves as an owner of each of several partitions.</summary>
    private sealed record PendingRequest(string Node, List<Owner> Owners, Task<ReplicaResponse[]?> Response);

    /// <summary>
    /// The owners of a partition, as bit masks over their indexes in the replica set: those that were queried, are
    /// expected to respond soon, and have responded.
    /// </summary>
    private sealed class Progress(int number, ReplicaSet replicaSet)
    {
        public int Number => number;

        public ReplicaSet ReplicaSet => replicaSet;

        public ulong Queried { get; set; }

        public ulong Expected { get; set; }

        public ulong Responded { get; set; }
    }
}
