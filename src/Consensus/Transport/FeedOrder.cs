using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>A leader's list of the read replicas that a member is to feed. It replaces the list before.</summary>
internal readonly record struct FeedOrder(long Term, string[] Replicas)
{
    public byte[] ToFrame()
    {
        var names = Encoding.UTF8.GetBytes(string.Join(' ', Replicas));
        var frame = new byte[Frame.HeadLength + sizeof(long) + names.Length];
        var body = Frame.WriteHead(frame, FrameKind.Feed);
        body.I64(Term);
        body.Bytes(names);
        return frame;
    }

    public static FeedOrder Read(ReadOnlyMemory<byte> body) =>
        new(SpanReader.OfUntrusted(body.Span).I64(), ReadNames(body[sizeof(long)..]));

    public static byte[] Reply(string[] advancing) => Frame.Text(FrameKind.FeedReply, string.Join(' ', advancing));

    public static string[] ReadNames(ReadOnlyMemory<byte> text) =>
        Encoding.UTF8.GetString(text.Span).Split(' ', StringSplitOptions.RemoveEmptyEntries);
}
