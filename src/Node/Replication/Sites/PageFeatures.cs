namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// The features that a site supports, derived from the newest page format that it accepts. Callers check a feature here
/// instead of comparing the numbers of <see cref="PageFormats"/>. The glossary defines most of the names.
/// </summary>
/// <remarks>
/// <c>CopiesApart</c> is <see cref="SiteRow.IsCopiedApart"/>, and <c>Sessions</c> lets tokens hold at other sites.
/// <c>HomeRetries</c> and <c>SenderHeader</c> let a home recognize the retry of a forwarded write. A site without
/// <c>SafeRollbacks</c> gets a warning from <see cref="SiteWarnings"/>.
/// </remarks>
internal readonly struct PageFeatures
{
    private readonly int _format;

    private PageFeatures(int format) => _format = format;

    public bool BlockedHomes => _format >= PageFormats.Second;
    public bool Branches => _format >= PageFormats.Second;
    public bool Comparisons => _format >= PageFormats.Second;
    public bool CopiesApart => _format >= PageFormats.Second;
    public bool Deadlines => _format >= PageFormats.Second;
    public bool HomeRetries => _format >= PageFormats.Second;
    public bool Lineage => _format >= PageFormats.Second;
    public bool LostVersionUpdates => _format >= PageFormats.Second;
    public bool NewerMergeRules => _format >= PageFormats.Second;
    public bool SenderHeader => _format >= PageFormats.Second;

    public bool ClientLeases => _format >= PageFormats.Third;
    public bool Deltas => _format >= PageFormats.Third;
    public bool MaxWeight => _format >= PageFormats.Third;
    public bool SafeRollbacks => _format >= PageFormats.Third;

    public bool Claims => _format >= PageFormats.Fourth;
    public bool FoldedOrigins => _format >= PageFormats.Fourth;
    public bool Returns => _format >= PageFormats.Fourth;
    public bool Sessions => _format >= PageFormats.Fourth;

    /// <summary>Takes a page format, or the version of the merge rules with its number. Null is the first.</summary>
    public static PageFeatures Of(int? format) => new(format ?? PageFormats.First);
}
