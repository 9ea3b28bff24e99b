namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// What a site is able to do. Sites that share tables may run different releases. Each reports the newest format of
/// pages (replication responses) that it accepts, and that number also tells which features all its nodes have. Callers
/// check a feature here instead of comparing the numbers of <see cref="PageFormats"/>.
/// </summary>
internal readonly struct PageFeatures
{
    private readonly int _format;

    private PageFeatures(int format) => _format = format;

    /// <summary>
    /// After a restore, it can block writes to the rows that only it may write, until it has caught up.
    /// </summary>
    public bool BlockedHomes => _format >= PageFormats.Second;

    /// <summary>It reads rows that keep a separate set of columns for each concurrent write.</summary>
    public bool Branches => _format >= PageFormats.Second;

    /// <summary>It compares its rows with another site's, and can send hashes in place of rows for that.</summary>
    public bool Comparisons => _format >= PageFormats.Second;

    /// <summary>
    /// It can store its list of copied tables in a separate row (<see cref="SiteRow.IsCopiedApart"/>).
    /// </summary>
    public bool CopiesApart => _format >= PageFormats.Second;

    /// <summary>It replicates the time at which a row with a TTL expires.</summary>
    public bool Deadlines => _format >= PageFormats.Second;

    /// <summary>It recognizes the retry of a forwarded write, even if the write's condition has changed.</summary>
    public bool HomeRetries => _format >= PageFormats.Second;

    /// <summary>It records which tables are the same at different sites (<see cref="TableLineage"/>).</summary>
    public bool Lineage => _format >= PageFormats.Second;

    /// <summary>It can be told to drop a version that it has stored as the loser of a conflict.</summary>
    public bool LostVersionUpdates => _format >= PageFormats.Second;

    /// <summary>It knows version 2 of the logic that merges rows, or a later one.</summary>
    public bool NewerMergeRules => _format >= PageFormats.Second;

    /// <summary>It accepts the header that names the site which has forwarded a write.</summary>
    public bool SenderHeader => _format >= PageFormats.Second;

    /// <summary>It replicates which rows are on a lease that a client has created.</summary>
    public bool ClientLeases => _format >= PageFormats.Third;

    /// <summary>It can exchange a large row as the difference from an earlier state of that row.</summary>
    public bool Deltas => _format >= PageFormats.Third;

    /// <summary>It exchanges the size of the largest transaction that a site's disks have space for.</summary>
    public bool MaxWeight => _format >= PageFormats.Third;

    /// <summary>
    /// It guards against lost writes after a rollback. Without that, <see cref="SiteWarnings"/> warns.
    /// </summary>
    public bool SafeRollbacks => _format >= PageFormats.Third;

    /// <summary>It accepts forwarded writes that carry the sender's position (<see cref="SiteClaims"/>).</summary>
    public bool Claims => _format >= PageFormats.Fourth;

    /// <summary>It merges rows whose version vectors omit the writer ids that are no longer in use.</summary>
    public bool FoldedOrigins => _format >= PageFormats.Fourth;

    /// <summary>It exchanges the list of <see cref="KnownReturns"/>.</summary>
    public bool Returns => _format >= PageFormats.Fourth;

    /// <summary>It issues and accepts session tokens that are valid at other sites too.</summary>
    public bool Sessions => _format >= PageFormats.Fourth;

    /// <summary>It unites concurrent changes of a definition (<see cref="DefinitionChanges"/>).</summary>
    public bool UnitedDefinitions => _format >= PageFormats.Seventh;

    /// <summary>It can be a standby, and takes its own steps of a <see cref="SiteFailover"/>.</summary>
    public bool Failovers => _format >= PageFormats.Fifth;

    /// <summary>It stores the outcomes of other sites' writes, and so recognizes retries after a failover.</summary>
    public bool Receipts => _format >= PageFormats.Sixth;

    /// <summary>It accepts forwarded writes that carry the sender's run (<see cref="SiteRow.Run"/>).</summary>
    public bool Runs => _format >= PageFormats.Sixth;

    /// <summary>It checks the callers of a standby's forwarded writes (<c>StandbyCredential</c>).</summary>
    public bool StandbyCallers => _format >= PageFormats.Seventh;

    /// <summary>
    /// It exchanges the values of expired writes, and merges rows whose tombstones a <c>merge</c> table has forgotten.
    /// </summary>
    public bool LateErasure => _format >= PageFormats.Seventh;

    /// <summary>The features of a page format, or of the merge rules' version with that number. Null means 1.</summary>
    public static PageFeatures Of(int? format) => new(format ?? PageFormats.First);
}
