using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>A member's placement settings, as stored in the log.</summary>
/// <param name="Disk">The id of its replica; 0 until it has reported one.</param>
/// <param name="Zone">
/// Its failure domain: members of a zone may fail together. Null until the member or an operator specifies it.
/// </param>
/// <param name="Weight">
/// Its relative share of the partitions. Null until the member or an operator specifies it.
/// </param>
/// <param name="IsLeaving">
/// Whether its weight was set to 0 because it is being removed. With a weight above 0, that removal was cancelled, and
/// the member has not responded since.
/// </param>
internal sealed record MemberPlacement(ulong Disk = 0, string? Zone = null, int? Weight = null, bool IsLeaving = false)
{
    public const int DefaultWeight = 100;

    public const int MaxWeight = 10_000;

    /// <summary>Whether the leader has found that no further partition fits on its disk.</summary>
    public bool IsFull { get; init; }

    /// <summary>The weight that a leaving member had; null if the stored settings lack it.</summary>
    public int? FormerWeight { get; init; }
}

/// <summary>
/// The settings from which the leader assigns the partitions of all placed tables to members: the row <c>$members</c>
/// of <c>$placement</c>.
/// </summary>
/// <param name="Members">The members that the leader knows, by name.</param>
/// <param name="ResumedIn">
/// The epoch in which an operator last resumed them. Each recovery or restore starts a new epoch.
/// </param>
internal sealed record PlacementSettings(
    ImmutableSortedDictionary<string, MemberPlacement> Members,
    bool IsPaused = false,
    int ResumedIn = 0
)
{
    private const int NoWeight = -1;

    /// <summary>The settings of a cluster that has stored none.</summary>
    public static PlacementSettings None { get; } =
        new(ImmutableSortedDictionary.Create<string, MemberPlacement>(StringComparer.Ordinal));

    /// <summary>The revision of their row; 0 when there is none.</summary>
    public long Revision { get; init; }

    public MemberPlacement Of(string node) => Members.GetValueOrDefault(node) ?? new MemberPlacement();

    public PlacementSettings With(string node, MemberPlacement placement) =>
        this with
        {
            Members = Members.SetItem(node, placement),
        };

    /// <summary>
    /// Returns a copy in which members without a recorded disk get the one that the layouts name. A new table's layout
    /// may name disks that the leader has not recorded here yet.
    /// </summary>
    public PlacementSettings WithDisksOf(IEnumerable<PartitionLayout> layouts) =>
        layouts
            .SelectMany(layout => layout.Owners)
            .Distinct()
            .Where(disk => Of(disk.Node).Disk == Disk.UnknownId)
            .Aggregate(this, (settings, disk) => settings.With(disk.Node, Of(disk.Node) with { Disk = disk.Id }));

    /// <summary>
    /// Whether a layout's moves wait for an operator: it is from before a recovery or restore, and no operator has
    /// resumed the moves in the current epoch. The wait gives the other disks time to join.
    /// </summary>
    public bool AwaitsResume(TableLayout layout, int epoch) => layout.Epoch < epoch && ResumedIn < epoch;

    /// <summary>
    /// A member's disk, zone and weight, for the planner that assigns partitions. A member without a zone forms a zone
    /// of its own.
    /// </summary>
    public Candidate CandidateOf(string node) =>
        new(new Disk(node, Of(node).Disk), Of(node).Zone ?? node, Of(node).Weight ?? MemberPlacement.DefaultWeight);

    /// <summary>
    /// Encodes the settings as JSON. A member without a weight of its own has <see cref="NoWeight"/>.
    /// </summary>
    public byte[] Encode() =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            json.WriteBoolean("paused", IsPaused);
            json.WriteNumber("resumedIn", ResumedIn);
            json.WriteStartObject("members");
            foreach (var (node, placement) in Members)
            {
                json.WriteStartObject(node);
                json.WriteString("disk", placement.Disk.ToString("x16", CultureInfo.InvariantCulture));
                json.WriteString("zone", placement.Zone);
                json.WriteNumber("weight", placement.Weight ?? NoWeight);
                json.WriteBoolean("leaving", placement.IsLeaving);
                if (placement is { IsLeaving: true, FormerWeight: { } former })
                {
                    json.WriteNumber("formerWeight", former);
                }

                if (placement.IsFull)
                {
                    json.WriteBoolean("full", true);
                }

                json.WriteEndObject();
            }

            json.WriteEndObject();
            json.WriteEndObject();
        });

    public static PlacementSettings Read(ReadOnlyMemory<byte> value, long revision)
    {
        using var json = JsonDocument.Parse(value);
        var root = json.RootElement;
        var members = None.Members.AddRange(
            root.GetProperty("members")
                .EnumerateObject()
                .Select(member => KeyValuePair.Create(member.Name, ReadMember(member.Value)))
        );
        return new(members, root.GetProperty("paused").GetBoolean(), root.GetProperty("resumedIn").GetInt32())
        {
            Revision = revision,
        };
    }

    private static MemberPlacement ReadMember(JsonElement json) =>
        new(
            ulong.Parse(json.GetProperty("disk").GetString()!, NumberStyles.HexNumber, CultureInfo.InvariantCulture),
            json.GetProperty("zone").GetString(),
            Weight: json.GetProperty("weight").GetInt32() is >= 0 and var weight ? weight : null,
            json.GetProperty("leaving").GetBoolean()
        )
        {
            IsFull = json.TryGetProperty("full", out var full) && full.GetBoolean(),
            FormerWeight = json.TryGetProperty("formerWeight", out var former) ? former.GetInt32() : null,
        };
}
