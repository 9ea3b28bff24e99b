using System.Buffers.Binary;
using System.Net;
using System.Text;
using RaftCluster.Bench.Load;

namespace RaftCluster.Bench.Wire;

/// <summary>A unary gRPC call. It succeeded if and only if a message arrived, because an error has none.</summary>
/// <param name="Path">The method.</param>
/// <param name="Message">Its argument.</param>
/// <param name="Accepts">Whether a response's message is the right one.</param>
internal sealed record GrpcRequest(byte[] Path, Template Message, AcceptsMessage Accepts)
{
    /// <summary>The length of what stands before a message.</summary>
    public const int PrefixLength = 5;

    /// <summary>
    /// The headers of a connection's first call. They enter HPACK's dynamic table: :path is 65, :authority 64,
    /// content-type 63, te 62.
    /// </summary>
    public static byte[] FirstHeaders(IPEndPoint node, ReadOnlySpan<byte> path)
    {
        var authority = Encoding.ASCII.GetBytes(node.ToString());
        return
        [
            0x83,
            0x86,
            0x44,
            (byte)path.Length,
            .. path,
            0x41,
            (byte)authority.Length,
            .. authority,
            0x5F,
            16,
            .. "application/grpc"u8,
            0x40,
            2,
            .. "te"u8,
            8,
            .. "trailers"u8,
        ];
    }

    /// <summary>The bytes before a message of a length.</summary>
    public static byte[] Prefix(int length)
    {
        var prefix = new byte[PrefixLength];
        BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), length);
        return prefix;
    }

    /// <summary>Opens a connection for this call, and for another one each tenth time.</summary>
    public IConnection Open(IPEndPoint node, Rows rows, int slots, GrpcRequest? tenth = null) =>
        new Http2Connection(
            node,
            Over(node, rows, [0x80 | 65]),
            slots,
            tenth?.Over(node, rows, [0x04, (byte)tenth.Path.Length, .. tenth.Path])
        );

    private Http2Request Over(IPEndPoint node, Rows rows, byte[] pathField) =>
        new(
            new Template(rows).Add(FirstHeaders(node, Path)),
            new Template(rows).Add([0x83, 0x86, .. pathField, 0x80 | 64, 0x80 | 63, 0x80 | 62]),
            new Template(rows).Add(Prefix(Message.Length)).Add(Message),
            body =>
                body is [0, _, _, _, _, .. var message]
                && BinaryPrimitives.ReadInt32BigEndian(body[1..]) == message.Length
                && Accepts(message)
        );
}
