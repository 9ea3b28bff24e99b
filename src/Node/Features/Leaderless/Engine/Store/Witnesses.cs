using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Detects a rollback of this node's folder with the help of a few other members, the witnesses. Each remembers how far
/// this replica has written (its <see cref="FolderMark"/>), and sends that back in every frame (a batch of requests or
/// responses), where <see cref="FolderGuard"/> checks it. The node contacts them after its start (the greeting), and
/// keeps them informed of its writes. They are unrelated to Raft's witnesses.
/// </summary>
/// <remarks>
/// For example, n1 writes up to position 500 and reports that to n2. It is then restarted from a disk snapshot that
/// ends at 400. The response to its greeting carries 500, so n1 learns of the loss before it serves a read.
/// <para>After a start, the node trusts its folder in two steps:</para>
/// <list type="number">
/// <item>Requests wait until the first witness has responded, but at most for a second.</item>
/// <item>Another witness may still know of a later write. So <see cref="MayBeRolledBack"/> stays true until all have
/// responded.</item>
/// </list>
/// </remarks>
internal sealed class Witnesses(
    string self,
    LocalReplicaManager local,
    Gossip gossip,
    ReplicaPeers peers,
    TimeProvider time
)
{
    private const int MaxWitnesses = 4;

    /// <summary>A node that reaches no witness serves its own rows after this long.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    /// <summary>Completes when requests no longer wait for the greeting.</summary>
    private readonly TaskCompletionSource _requestsReleased = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>For each witness that has responded since the start, the last mark that it was sent.</summary>
    private readonly ConcurrentDictionary<string, FolderMark> _sentMarks = new(StringComparer.Ordinal);

    /// <summary>Whether all witnesses have responded since the start. It stays true if the members change.</summary>
    private volatile bool _haveAllResponded;

    private volatile bool _hasAnnounced;

    /// <summary>
    /// Whether the folder is new, and has yet to greet all members. From the greeting they learn that the writes which
    /// this node coordinated on an earlier disk may have only one copy left.
    /// </summary>
    public bool IsUnannounced => !_hasAnnounced && !gossip.ExistedBeforeStart;

    /// <summary>
    /// Whether the folder existed before this process, and some witness has not responded since the start. Meanwhile
    /// <c>LeaderlessRows</c> writes under a temporary writer id. With the usual id, a new version of a row would
    /// replace this node's earlier ones, including any that a rollback has made it forget.
    /// </summary>
    public bool MayBeRolledBack
    {
        get
        {
            if (!_haveAllResponded && WitnessNodes.All(_sentMarks.ContainsKey))
            {
                _haveAllResponded = true;
            }

            return !_haveAllResponded && gossip.ExistedBeforeStart;
        }
    }

    /// <summary>
    /// The witnesses that may not know this replica's current mark. A background job exchanges marks with them.
    /// </summary>
    public IEnumerable<string> OutdatedWitnesses =>
        WitnessNodes.Where(node => _sentMarks.GetValueOrDefault(node) != local.Open().Identity.Mark);

    /// <summary>The witnesses: the first other members, voters first.</summary>
    private IEnumerable<string> WitnessNodes => OtherMembers.Take(MaxWitnesses);

    private IEnumerable<string> OtherMembers => gossip.MemberNames.Where(node => node != self);

    /// <summary>
    /// Whether the folder can't be trusted before another member has responded. It is unconfirmed if it is older than
    /// this process, and no frame has arrived yet.
    /// </summary>
    private bool NeedsGreeting => gossip.IsUnconfirmed || IsFolderFromBeforeRecovery;

    /// <summary>
    /// A folder from before a recovery of the cluster is unusable until another member has said which of its tables
    /// remain, and <see cref="FolderGuard"/> has dropped the rest.
    /// </summary>
    private bool IsFolderFromBeforeRecovery => gossip.FormerHistory is not null;

    /// <summary>
    /// Delays a request after the start, until a witness has had the chance to reveal a rollback, or none is reachable.
    /// </summary>
    public async ValueTask WaitForGreetingAsync(CancellationToken cancellation)
    {
        if (!_requestsReleased.Task.IsCompleted && NeedsGreeting)
        {
            await _requestsReleased
                .Task.WaitAsync(_timeout, time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // After one timeout, later requests don't wait again. A cancelled request may not have waited that long.
            if (!cancellation.IsCancellationRequested)
            {
                _requestsReleased.TrySetResult();
            }
        }
    }

    /// <summary>
    /// Exchanges marks with all witnesses, and from a new folder with all members. It releases the waiting requests
    /// once the first has responded or all have failed.
    /// </summary>
    public async Task GreetAsync(CancellationToken stop)
    {
        var announces = IsUnannounced && !IsFolderFromBeforeRecovery;
        var exchanges = (announces ? OtherMembers : WitnessNodes)
            .Select(node => ExchangeMarksAsync(node, stop))
            .ToList();
        await foreach (var exchange in Task.WhenEach(exchanges))
        {
            if (await exchange)
            {
                break;
            }
        }

        // For a folder from before a recovery, ReplicaMaintenance calls this again once the folder is usable.
        if (!IsFolderFromBeforeRecovery)
        {
            _requestsReleased.TrySetResult();
        }

        if (announces)
        {
            await Task.WhenAll(exchanges);
            _hasAnnounced = true;
        }
    }

    /// <summary>Exchanges marks with one witness.</summary>
    /// <returns>Whether it has responded.</returns>
    public async Task<bool> ExchangeMarksAsync(string node, CancellationToken stop)
    {
        // The mark is read first, so the frame carries this one or a later one.
        var mark = local.Open().Identity.Mark;

        // Every frame carries the marks, so any request will do. The witness rejects a read without a table at once,
        // and that rejection counts as a response.
        var response = await peers
            .RequestAsync(
                node,
                ReplicaRequest.ForTable(ReplicaRequestKind.Read, ReplicaRequest.NoTable),
                PeerChannel.CopyComparisons
            )
            .WaitAsync(stop);
        if (response is not null)
        {
            _sentMarks[node] = mark;
        }

        return response is not null;
    }
}
