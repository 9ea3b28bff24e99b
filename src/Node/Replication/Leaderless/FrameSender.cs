using System.Text;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// A high-water mark: how far a replica has written. Other nodes remember it, so a folder that is behind a mark which
/// it once reported knows that it was rolled back.
/// </summary>
/// <remarks>
/// For example, n1 reports position 500 to n2, and is then restarted from a disk snapshot whose log ends at 400. The
/// next frame from n2 carries the mark with 500, so n1 learns that it has lost writes.
/// </remarks>
/// <param name="Disk">The id of the replica's disk.</param>
/// <param name="Run">
/// The id of the run. Each opening of the folder starts a run, and later runs have higher ids.
/// </param>
/// <param name="Position">The last entry of its log that changed rows in that run; 0 for none.</param>
internal readonly record struct FolderMark(ulong Disk, ulong Run, long Position)
{
    /// <summary>The length of a written mark.</summary>
    public const int Length = 3 * sizeof(long);

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    public static FolderMark Read(ref FrameReader reader) => new(reader.UInt64(), reader.UInt64(), reader.Int64());

    /// <summary>Writes the mark in <see cref="Length"/> bytes.</summary>
    public void Write(BinaryWriter writer)
    {
        writer.Write(Disk);
        writer.Write(Run);
        writer.Write(Position);
    }
}

/// <summary>
/// The part of a frame (a batch of requests or responses between replicas) that identifies its sender. It follows the
/// gossip state. <see cref="FolderGuard"/> uses it to detect a folder that was rolled back or is from before a
/// recovery. Nodes before 0.4.0 neither send nor read it.
/// </summary>
/// <param name="Node">The sender's name.</param>
/// <param name="History">The id of its cluster's history. A restore or a recovery starts a new history.</param>
/// <param name="SenderMark">The sender's own mark.</param>
/// <param name="ReceiverMark">The highest mark that it remembers of the receiver.</param>
/// <param name="Lineage">The histories from which the cluster was recovered; null when the sender knows none.</param>
internal sealed record FrameSender(
    string Node,
    ulong History,
    FolderMark SenderMark,
    FolderMark ReceiverMark,
    ReplicaLineage? Lineage
)
{
    /// <summary>Decodes the sender of a frame; null for no bytes, as from a node before 0.4.0.</summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static FrameSender? Read(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return null;
        }

        var reader = new FrameReader(bytes);
        return new FrameSender(
            reader.Text(),
            reader.UInt64(),
            FolderMark.Read(ref reader),
            FolderMark.Read(ref reader),
            reader.Byte() == 0 ? null : ReplicaLineage.Read(ref reader)
        );
    }

    /// <summary>Writes a name as <see cref="FrameReader.Text"/> reads it.</summary>
    public static void WriteName(BinaryWriter writer, string name)
    {
        var bytes = Encoding.UTF8.GetBytes(name);
        writer.Write((byte)bytes.Length);
        writer.Write(bytes);
    }

    /// <summary>Returns the encoded gossip state, followed by the encoding of this sender.</summary>
    public byte[] EncodeAfter(byte[] gossipState)
    {
        using var bytes = new MemoryStream(gossipState.Length + (4 * FolderMark.Length));
        using var writer = new BinaryWriter(bytes);
        writer.Write(gossipState);
        WriteName(writer, Node);
        writer.Write(History);
        SenderMark.Write(writer);
        ReceiverMark.Write(writer);
        writer.Write(Lineage is not null);
        Lineage?.Write(writer);
        return bytes.ToArray();
    }
}
