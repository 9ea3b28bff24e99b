using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The state that replicas of tables without a leader exchange in every frame (a batch of requests or responses): the
/// members, and the progress of <see cref="TombstoneSweep"/>, which removes the tombstones of deleted rows. Each value
/// only rises, so a node keeps the greatest that it has received. Only the list <see cref="Losses"/> is emptied again.
/// </summary>
/// <remarks>
/// For example, a frame with a row that was read in generation 4 is delayed. The row is deleted, and a sweep starts
/// generation 5 and makes it the minimum before it removes the tombstone. The frame is then rejected, so the row stays
/// deleted.
/// </remarks>
/// <param name="Members">The newest committed configuration of members.</param>
/// <param name="Generation">
/// The sweep generation: a counter that a sweep raises once all members have its tombstones. A record that is read
/// afterwards is not older than those tombstones.
/// </param>
/// <param name="MinGeneration">
/// Replicas reject a record that was read in an earlier generation, because its row may have been deleted since, and
/// the tombstone removed.
/// </param>
/// <param name="TimestampFloor">
/// The time of the latest tombstone that was removed, in microseconds since 1970. New writes get later timestamps,
/// whatever the clock says.
/// </param>
internal sealed record GossipState(
    ReplicaNodes Members,
    long Generation = 0,
    long MinGeneration = 0,
    long TimestampFloor = 0
)
{
    /// <summary>
    /// After a recovery or <c>--accept-loss</c>, the cluster runs without some disks: it has abandoned them. Such a
    /// disk may return with rows that no replica knows, until <see cref="MinGeneration"/> reaches this value. From then
    /// on the minimum is above the generation on that disk, so its node sees from any frame that its folder is
    /// outdated, and starts with an empty one.
    /// </summary>
    public long LossUntilGeneration { get; init; }

    /// <summary>
    /// Each entry names a table and a node whose disk that table has abandoned. If that node returns and finds its
    /// entry, it moves its rows of the table to a file. The list is needed only while <see cref="MayRowsReturn"/>.
    /// </summary>
    public ImmutableArray<AcceptedLoss> Losses { get; init; } = [];

    /// <summary>Whether an abandoned disk may still return with rows that no replica knows.</summary>
    public bool MayRowsReturn => MinGeneration < LossUntilGeneration;

    /// <summary>Returns the maximum of each value; this same object if the other adds nothing.</summary>
    public GossipState Merge(GossipState other)
    {
        // Configuration is the log index of a list of members, so the higher one is newer.
        var newerMembers = other.Members.Configuration > Members.Configuration ? other.Members : Members;
        var merged = new GossipState(
            newerMembers,
            Math.Max(Generation, other.Generation),
            Math.Max(MinGeneration, other.MinGeneration),
            Math.Max(TimestampFloor, other.TimestampFloor)
        )
        {
            LossUntilGeneration = Math.Max(LossUntilGeneration, other.LossUntilGeneration),
        };

        // Once no abandoned disk can return unnoticed, the list of losses stays empty.
        if (merged.MayRowsReturn)
        {
            merged = merged with { Losses = AcceptedLoss.Union(Losses, other.Losses) };
        }

        // Keeping the object lets callers detect a change by comparing references. The == compares the lists of losses
        // by reference, which works because Union returns its first list if the second adds nothing.
        return merged == this ? this : merged;
    }

    /// <summary>
    /// Whether the members, both generations and the timestamp floor are at least as new as those of
    /// <paramref name="other"/>.
    /// </summary>
    public bool Covers(GossipState other) =>
        Members.Configuration >= other.Members.Configuration
        && Generation >= other.Generation
        && MinGeneration >= other.MinGeneration
        && TimestampFloor >= other.TimestampFloor;

    public byte[] Encode()
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(Generation);
        writer.Write(MinGeneration);
        writer.Write(TimestampFloor);
        writer.Write(Members.Configuration);

        // The voters (Nodes) and the learners are each a count, followed by names that each start with their length.
        foreach (var names in new[] { Members.Nodes, Members.Learners })
        {
            writer.Write((byte)names.Length);
            foreach (var name in names.Select(name => Encoding.UTF8.GetBytes(name)))
            {
                writer.Write((byte)name.Length);
                writer.Write(name);
            }
        }

        writer.Write(LossUntilGeneration);
        AcceptedLoss.Write(writer, Losses);
        return bytes.ToArray();
    }

    /// <summary>
    /// Decodes a state. <paramref name="self"/> is this node's name, whose index among the voters is looked up.
    /// </summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static GossipState Read(ReadOnlySpan<byte> bytes, string self)
    {
        var reader = SpanReader.OfUntrusted(bytes);
        var generation = reader.I64();
        var minGeneration = reader.I64();
        var floor = reader.I64();
        var configuration = reader.I64();
        var voters = ReadNames(ref reader);
        var members = new ReplicaNodes(configuration, voters, voters.IndexOf(self))
        {
            Learners = ReadNames(ref reader),
        };
        return new GossipState(members, generation, minGeneration, floor)
        {
            // A state that a folder has stored may end here, which means that no disk is abandoned.
            LossUntilGeneration = reader.Remaining == 0 ? 0 : reader.I64(),
            Losses = reader.Remaining == 0 ? [] : AcceptedLoss.Read(ref reader),
        };
    }

    private static ImmutableArray<string> ReadNames(ref SpanReader reader)
    {
        var count = reader.U8();
        var names = ImmutableArray.CreateBuilder<string>(count);
        while (names.Count < count)
        {
            names.Add(reader.ShortText());
        }

        return names.MoveToImmutable();
    }
}
