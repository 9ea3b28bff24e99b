using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The cluster-wide state that every frame between replicas carries: the members, and how far
/// <see cref="TombstoneSweep"/> has got in forgetting tombstones. Each value only rises, so a node keeps the greatest
/// that it has received.
/// </summary>
/// <param name="Holders">The newest committed configuration of members.</param>
/// <param name="Generation">
/// The sweep generation. It rises once all members have a set of tombstones, so a record that is read afterwards is not
/// older than those.
/// </param>
/// <param name="LeastGeneration">
/// Replicas reject a record that was read in an earlier generation, because a tombstone that covers it may be
/// forgotten.
/// </param>
/// <param name="Floor">The latest time of a forgotten tombstone. New stamps are later, whatever the clock says.</param>
internal sealed record CopyFacts(CopyHolders Holders, long Generation = 0, long LeastGeneration = 0, long Floor = 0)
{
    /// <summary>
    /// A recovery or an accepted loss has left disks behind that may return. Until the minimum generation reaches this
    /// value, they may have rows that no replica knows.
    /// </summary>
    public long LossUntil { get; init; }

    /// <summary>
    /// The abandoned disks. Once <see cref="MayRowsReturn"/> is false, each has either set its rows aside, or is so far
    /// behind that it is detected as having missed deletes.
    /// </summary>
    public ImmutableArray<AcceptedLoss> Losses { get; init; } = [];

    /// <summary>Whether such a disk may still bring its rows.</summary>
    public bool MayRowsReturn => LeastGeneration < LossUntil;

    /// <summary>Returns the maximum of each value; this same object if the other adds nothing.</summary>
    public CopyFacts With(CopyFacts other)
    {
        var both = new CopyFacts(
            other.Holders.Configuration > Holders.Configuration ? other.Holders : Holders,
            Math.Max(Generation, other.Generation),
            Math.Max(LeastGeneration, other.LeastGeneration),
            Math.Max(Floor, other.Floor))
        {
            LossUntil = Math.Max(LossUntil, other.LossUntil),
        };
        if (both.MayRowsReturn)
        {
            both = both with { Losses = AcceptedLoss.Join(Losses, other.Losses) };
        }

        return both == this ? this : both;
    }

    /// <summary>Whether no value is lower than in another state.</summary>
    public bool Covers(CopyFacts other) => Holders.Configuration >= other.Holders.Configuration
        && Generation >= other.Generation && LeastGeneration >= other.LeastGeneration && Floor >= other.Floor;

    /// <summary>Encodes it, as docs/internals/formats/copies.md describes.</summary>
    public byte[] Encode()
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        writer.Write(Generation);
        writer.Write(LeastGeneration);
        writer.Write(Floor);
        writer.Write(Holders.Configuration);
        foreach (var names in new[] { Holders.Nodes, Holders.Learners })
        {
            writer.Write((byte)names.Length);
            foreach (var name in names.Select(name => Encoding.UTF8.GetBytes(name)))
            {
                writer.Write((byte)name.Length);
                writer.Write(name);
            }
        }

        writer.Write(LossUntil);
        AcceptedLoss.Write(writer, Losses);
        return bytes.ToArray();
    }

    /// <summary>Decodes it for the node <paramref name="self"/>.</summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static CopyFacts Read(ReadOnlySpan<byte> bytes, string self)
    {
        var reader = new FrameReader(bytes);
        var generation = reader.Int64();
var least = reader.Int64();
var floor = reader.Int64();
var configuration = reader.Int64();
        var voters = ReadNames(ref reader);
        var holders = new CopyHolders(configuration, voters, voters.IndexOf(self)) { Learners = ReadNames(ref reader) };
        return new CopyFacts(holders, generation, least, floor)
        {
            LossUntil = reader.Remaining == 0 ? 0 : reader.Int64(),
            Losses = reader.Remaining == 0 ? [] : AcceptedLoss.Read(ref reader),
        };
    }

    private static ImmutableArray<string> ReadNames(ref FrameReader reader)
    {
        var names = ImmutableArray.CreateBuilder<string>(reader.Byte());
        while (names.Count < names.Capacity)
        {
            names.Add(reader.Text());
        }

        return names.MoveToImmutable();
    }
}
