using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The part of a frame (a batch of requests or responses between replicas) that identifies its sender. It follows the
/// gossip state. <see cref="FolderGuard"/> uses it to detect a folder that was rolled back or is from before a
/// recovery.
/// </summary>
/// <param name="History">The id of its cluster's history. A restore or a recovery starts a new history.</param>
/// <param name="SenderMark">How far the sender's replica has written.</param>
/// <param name="ReceiverMark">
/// The highest mark that it remembers of the receiver. A receiver whose folder is behind that was rolled back.
/// </param>
/// <param name="Ancestry">The histories from which the cluster was recovered; null when the sender knows none.</param>
internal sealed record FrameSender(
    string Node,
    ulong History,
    FolderMark SenderMark,
    FolderMark ReceiverMark,
    Ancestry? Ancestry
)
{
    /// <summary>Decodes the sender of a frame.</summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static FrameSender Read(ReadOnlySpan<byte> bytes)
    {
        var reader = SpanReader.OfUntrusted(bytes);
        return new FrameSender(
            Node: reader.ShortText(),
            History: reader.U64(),
            SenderMark: FolderMark.Read(ref reader),
            ReceiverMark: FolderMark.Read(ref reader),
            Ancestry: reader.U8() == 0 ? null : Ancestry.Read(ref reader)
        );
    }

    /// <summary>Writes a name as <see cref="SpanReader.ShortText"/> reads it.</summary>
    public static void WriteName(BinaryWriter writer, string name)
    {
        var bytes = Encoding.UTF8.GetBytes(name);
        writer.Write((byte)bytes.Length);
        writer.Write(bytes);
    }

    public byte[] EncodeAfter(byte[] gossipState)
    {
        // The capacity is an estimate: two marks, and as much again for the other fields.
        using var bytes = new MemoryStream(gossipState.Length + (4 * FolderMark.Length));
        using var writer = new BinaryWriter(bytes);
        writer.Write(gossipState);
        WriteName(writer, Node);
        writer.Write(History);
        SenderMark.Write(writer);
        ReceiverMark.Write(writer);
        writer.Write(Ancestry is not null);
        Ancestry?.Write(writer);
        return bytes.ToArray();
    }
}
