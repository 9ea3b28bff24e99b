namespace RaftCluster.StateMachine;

/// <summary>
/// The tables in which the state machine keeps its own: rows like all others, with history, state hash and changes. Users
/// read them and never write them.
/// </summary>
public static class SystemTables
{
    /// <summary>Definitions of tables, by name.</summary>
    public const string Tables = "$tables";

    /// <summary>Leases, by id in decimal.</summary>
    public const string Leases = "$leases";

    /// <summary>Locks, by name.</summary>
    public const string Locks = "$locks";

    /// <summary>Tokens that clients show, by name; what they may do is decided where requests come in.</summary>
    public const string Tokens = "$tokens";

    /// <summary>Roles with permissions for keys, by name, which tokens are granted.</summary>
    public const string Roles = "$roles";

    /// <summary>Definitions of subscriptions, by name.</summary>
    public const string Subscriptions = "$subscriptions";

    /// <summary>Who owns each subscription, and where it last began.</summary>
    public const string SubscriptionInfo = "$subscription_info";

    /// <summary>The events that subscriptions have given up.</summary>
    public const string Dead = "$dead";

    /// <summary>What came of each device's last upload, by the SHA-256 of its id.</summary>
    public const string Devices = "$devices";

    /// <summary>The clusters that tables are shared with, by name, and how far each has been heard.</summary>
    public const string Sites = "$sites";

    /// <summary>Which tables of other sites are the same as a shared one here, by its name.</summary>
    public const string Lineages = "$lineages";

    /// <summary>What is kept beside the rows of shared tables: when each was written and where, and versions that stand side by side.</summary>
    public const string Versions = "$versions";

    /// <summary>Rows of shared tables with several versions, and versions that lost.</summary>
    public const string Conflicts = "$conflicts";

    /// <summary>Parts of another site's transaction that is too long for one entry, until its end is here.</summary>
    public const string Staged = "$staged";

    /// <summary>
    /// Where the partitions of placed tables are, by table; and the members' disks, zones and weights.
    /// </summary>
    public const string Placement = "$placement";

    /// <summary>The media type of their rows.</summary>
    public const string ContentType = "application/json";

    /// <summary>Whether a table is one of these, or kept for one to come.</summary>
    public static bool IsSystem(string table) => table.StartsWith('$');

    /// <summary>Whether a name, in UTF-8, is that of such a table.</summary>
    internal static bool IsSystem(ReadOnlySpan<byte> table) => table[0] == '$';
}
