using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Identity;

/// <summary>
/// This cluster's identity as a site (a cluster that shares tables with others), stored in the row <c>$own</c> of
/// <c>$sites</c>.
/// </summary>
/// <remarks>
/// A site has three kinds of ids, which change on different occasions:
/// <code>
///          what it identifies                            when it changes
/// FirstId  the site, among clusters of the same name     only with the name
/// Id       the history in which its revisions count      also after a restore or a rollback of its disks
/// Origin   the writer, in version vectors of shared rows also for a while after each restart of all nodes
/// </code>
/// All three start out as the same number.
/// </remarks>
/// <param name="Cluster">
/// The id of the cluster that generated <paramref name="Id"/>. A restored cluster has another one, and generates a new
/// site id.
/// </param>
/// <param name="Format">The <c>SiteFormat</c> that it accepts from other sites.</param>
internal sealed record OwnSite(
    string Name,
    ulong Id,
    [property: JsonPropertyName("lineage")] ulong FirstId = 0,
    ulong Cluster = 0,
    byte Format = 1
)
{
    /// <summary>The row rarely changes, but each page between sites reads it several times.</summary>
    private static volatile Tuple<byte[], OwnSite?>? _lastParsed;

    /// <summary>The version of the logic by which this site merges rows: 2 to 4, or null for version 1.</summary>
    /// <remarks>
    /// From version 2 on, each version of a row carries its deadline, and from 3 on also a client's lease. Version 4
    /// removes unused origins from version vectors.
    /// </remarks>
    [JsonPropertyName("rules")]
    public int? MergeRulesVersion { get; init; }

    /// <summary>
    /// The writer id of its writes; null to use <see cref="Id"/>. While it differs from <see cref="UsualOrigin"/>, it
    /// is a temporary <c>SpareOrigin</c>.
    /// </summary>
    public ulong? Origin { get; init; }

    /// <summary>
    /// The origin to which it returns from a spare one; null for <see cref="Id"/>. If a return is unsafe,
    /// <c>SpareOrigin</c> stores the spare origin here, which makes that the usual one.
    /// </summary>
    public ulong? UsualOrigin { get; init; }

    /// <summary>
    /// A random id that each leader takes over from its predecessor, if it has seen that one alive. So it outlasts
    /// elections, but a copy of the disks draws another one.
    /// </summary>
    public ulong? Run { get; init; }

    /// <summary>The term of the last leader that has drawn <see cref="Run"/>, or taken it over.</summary>
    public long? RunTerm { get; init; }

    /// <summary>Its revision when it left its usual origin; null while it uses that.</summary>
    public long? SpareSince { get; init; }

    /// <summary>
    /// Whether a merge could discard some of its writes, because this site has meanwhile run on an older copy of its
    /// disks that lacked them (see <c>OriginReturn</c>). Its links stay suspended until an operator runs
    /// <c>raftctl site name</c>.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HasStrandedWrites { get; init; }

    /// <summary>
    /// When it last detected that it was rolled back, in microseconds since 1970. Null for never, or once an operator
    /// has dismissed the warning with <c>raftctl site name</c>.
    /// </summary>
    public long? SetBackTime { get; init; }

    /// <summary>
    /// When this cluster took its name, in microseconds since 1970; older data may lack it. Earlier writes under that
    /// name are those of a lost cluster that this one replaces, and its subscriptions skip them.
    /// </summary>
    public long? NamedTime { get; init; }

    /// <summary>The key of its row. It is no valid site name.</summary>
    public static ReadOnlySpan<byte> Key => "$own"u8;

    /// <summary>Reads it; null while this cluster has no name.</summary>
    public static OwnSite? Read(IRowReader rows)
    {
        if (rows.Get(SystemTables.Sites, Key, rows.Position.Revision) is not { Value: var value })
        {
            return null;
        }

        if (_lastParsed is not var (json, site) || !value.Span.SequenceEqual(json))
        {
            site = JsonSerializer.Deserialize(value.Span, OwnSiteJson.Default.OwnSite);
            _lastParsed = new(value.ToArray(), site);
        }

        return site;
    }

    /// <summary>
    /// The identity that a cluster should have under a name. A new or renamed site gets a new id, which is also its
    /// first id. A restored one, whose cluster id differs from the stored one, gets a new id and keeps its first id.
    /// Any other keeps its identity. <paramref name="known"/> is the stored identity, or null. Only a new name takes
    /// <c>namedTime</c>.
    /// </summary>
    public static OwnSite For(string name, ulong cluster, OwnSite? known, long? namedTime = null)
    {
        var id = SiteIds.New(name);
#if CHAOS
        // A deliberate bug, which the chaos tests must detect.
        id = Mutant.Is(SiteMutants.KeepOldId) ? known?.Id ?? id : id;
#endif
        if (known?.Name != name)
        {
            return new OwnSite(name, id, FirstId: id, Cluster: cluster) { NamedTime = namedTime };
        }

        return known.Cluster == cluster
            ? known
            : known with
            {
                Id = id,
                Cluster = cluster,
                Origin = null,
                UsualOrigin = null,
                SpareSince = null,
                Run = null,
                RunTerm = null,
            };
    }

    /// <summary>Returns a copy that has a <see cref="Run"/>. If it had none, the leader of a term draws it.</summary>
    public OwnSite WithFirstRun(long term) =>
        Run is null ? this with { Run = SiteIds.New(Name), RunTerm = term } : this;

    /// <summary>
    /// Returns a transaction that writes its row, unless that was written since the read view was taken.
    /// </summary>
    public Transaction ToConditionalWrite(IRowReader rows)
    {
        // A condition sees the revision 0 for a missing row.
        var revision = rows.Get(SystemTables.Sites, Key, rows.Position.Revision)?.Revision ?? 0;
        var unchanged = Condition.OnNumber(
            SystemTables.Sites,
            Key.ToArray(),
            ConditionSubject.Revision,
            Comparison.Equal,
            revision
        );
        return new Transaction(Requires: [], If: [unchanged], Then: [ToPut()], Else: []);
    }

    public Operation ToPut() =>
        new Operation.Put(
            SystemTables.Sites,
            Key.ToArray(),
            JsonSerializer.SerializeToUtf8Bytes(this, OwnSiteJson.Default.OwnSite),
            SystemTables.ContentType
        );
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    Converters = [typeof(SiteIds.Converter)]
)]
[JsonSerializable(typeof(OwnSite))]
internal sealed partial class OwnSiteJson : JsonSerializerContext;
