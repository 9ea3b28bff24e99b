namespace RaftCluster.StateMachine;

/// <summary>
/// The names of the tables that hold the cluster's own state. Their rows are ordinary rows, with history, state hash
/// and changes. Users can read them, but not write them.
/// </summary>
public static class SystemTables
{
    /// <summary>Definitions of tables, by name.</summary>
    public const string Tables = "$tables";

    /// <summary>Leases, by id in decimal.</summary>
    public const string Leases = "$leases";

    /// <summary>Locks, by name.</summary>
    public const string Locks = "$locks";

    /// <summary>Access tokens, by name. Their permissions are checked where requests arrive.</summary>
    public const string Tokens = "$tokens";

    /// <summary>Roles with permissions for keys, by name, which tokens are granted.</summary>
    public const string Roles = "$roles";

    /// <summary>The identity providers whose JWTs are accepted, by name, with their public keys.</summary>
    public const string Issuers = "$issuers";

    /// <summary>
    /// The tokens and issuers that a site has revoked, so that no copy from another site revives them.
    /// </summary>
    public const string Revoked = "$revoked";

    /// <summary>Definitions of subscriptions, by name.</summary>
    public const string Subscriptions = "$subscriptions";

    /// <summary>Who owns each subscription, and where it was last started.</summary>
    public const string SubscriptionInfo = "$subscription_info";

    /// <summary>Dead letters: the events whose last delivery attempt failed.</summary>
    public const string Dead = "$dead";

    /// <summary>The outcome of each device's last upload, by the SHA-256 of its id.</summary>
    public const string Devices = "$devices";

    /// <summary>
    /// The clusters that tables are shared with, by name, and how far their changes have been received.
    /// </summary>
    public const string Sites = "$sites";

    /// <summary>Which tables of other sites are the same as a shared one here, by its name.</summary>
    public const string Lineages = "$lineages";

    /// <summary>
    /// The version records of the rows of shared tables: when and where each was written, and its concurrent versions.
    /// </summary>
    public const string Versions = "$versions";

    /// <summary>Rows of shared tables with several versions, and versions that lost.</summary>
    public const string Conflicts = "$conflicts";

    /// <summary>
    /// The chunks of another site's transaction that is too long for one entry, until its last chunk arrives.
    /// </summary>
    public const string Staged = "$staged";

    /// <summary>
    /// Where the partitions of placed tables are, by table; and the members' disks, zones and weights.
    /// </summary>
    public const string Placement = "$placement";

    /// <summary>The secondary indexes of each table, by the table's name. No caller can read it.</summary>
    public const string Indexes = "$indexes";

    /// <summary>The names of dropped columns and indexes, which an ensure must not bring back.</summary>
    public const string Dropped = "$dropped";

    /// <summary>The media type of their rows.</summary>
    public const string ContentType = "application/json";

    /// <summary>Whether a name is that of a system table, or is reserved for one.</summary>
    public static bool IsSystem(string table) => table.StartsWith('$');

    /// <summary>Whether a name, in UTF-8, is that of such a table.</summary>
    internal static bool IsSystem(ReadOnlySpan<byte> table) => table[0] == '$';

    /// <summary>What the names of <see cref="Indexes"/> and of all tables of entries begin with.</summary>
    internal static ReadOnlySpan<byte> IndexPrefix => "$index"u8;

    /// <summary>The table with the entries of an index.</summary>
    internal static string EntriesOf(long index) => FormattableString.Invariant($"$index.{index}");

    internal static bool HasEntries(ReadOnlySpan<byte> table) => table.StartsWith("$index."u8);
}
