namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class holds the gossip state that replicas send with every frame (a batch of requests or responses). This part
/// detects that this node's folder is an old copy, as from a disk snapshot, which could bring deleted rows back.
/// <para>
/// A sweep removes the tombstones of deleted rows. It first has every member store a new <c>Generation</c>, say 8, and
/// only then raises <c>MinGeneration</c> to 8. So if a frame has the minimum 8 while this folder is in generation 7,
/// the folder was rolled back. The one exception is a new folder: it starts in generation 0, but has no old rows.
/// </para>
/// <c>State</c> and <c>_current</c> are this node's own state, and <c>local.Open()</c> returns its replica.
/// </content>
internal sealed partial class Gossip
{
    private volatile bool _hasReceivedFrame;

    /// <summary>
    /// Whether the folder may have been rolled back unnoticed: it existed before this process, and no other replica's
    /// frame has arrived since the start.
    /// </summary>
    public bool IsUnconfirmed => !_hasReceivedFrame && ExistedBeforeStart;

    /// <summary>
    /// Whether another replica's state proves that this folder is an old copy from before a sweep. <c>FolderGuard</c>
    /// calls this before <see cref="Receive"/>, which overwrites the old generation.
    /// </summary>
    public bool HasMissedDeletes(GossipState received)
    {
#if CHAOS
        if (
            StateMachine.Mutant.Is(StateMachine.PlacementMutants.TrustOldFolder)
            && local.Open().Tables.States.Values.All(state => state == Completeness.Incomplete)
        )
        {
            return false;
        }
#endif
        var generation = State.Generation;
        if (received.MinGeneration <= generation || options.StoresNoRows)
        {
            return false;
        }

        // The folder is behind, so it is either old or new. It is certainly new if this process has created it. But a
        // new folder may also have been through a restart, and then only its contents tell.
        var isCertainlyNew = !_existedBeforeStart && generation == 0;
        return !isCertainlyNew && MayHaveOldRows(local.Open());
    }

    /// <summary>
    /// Tells an old folder from a new one by its contents. Either of two signs shows an old one:
    /// <list type="bullet">
    /// <item>It has a table that counts for reads (<c>Complete</c>). In a new folder, no table does until its rows have
    /// been fetched from the other replicas.</item>
    /// <item>It has rows, and has had contact with another replica. Before the first contact (<c>HasNeverMetPeer</c>),
    /// its only rows are its own new writes, which no sweep can have deleted.</item>
    /// </list>
    /// </summary>
    private static bool MayHaveOldRows(LocalReplica replica) =>
        replica.Tables.States.ContainsValue(Completeness.Complete)
        || (!replica.Identity.HasNeverMetPeer && HasAnyRow(replica));

    /// <summary>
    /// Whether the replica has any row. Empty bounds mean all keys, and the first row is returned whatever its size.
    /// </summary>
    private static bool HasAnyRow(LocalReplica replica) =>
        replica.Read(from: [], to: [], max: 1, maxBytes: 1).Count > 0;

    /// <summary>
    /// Whether a new folder may now record that it has met another replica. <see cref="PersistAsync"/> asks after it
    /// has written <paramref name="stored"/>. The generation from the first frame must be on disk first. Otherwise a
    /// crash could leave a folder that has met a replica and is still in generation 0, and so looks rolled back.
    /// </summary>
    private bool IsFirstPeerContactStored(Snapshot stored) =>
        _hasReceivedFrame && local.Open().Identity.HasNeverMetPeer && ReferenceEquals(stored, _current);
}
