using System.Text;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Cost;

/// <summary>A protobuf message that is written and read by field numbers, which must be below 16.</summary>
internal sealed class Message
{
    private readonly List<byte> _bytes = [];

    /// <summary>A message that came.</summary>
    public Message(ReadOnlySpan<byte> bytes = default) => _bytes.AddRange(bytes);

    /// <summary>The message as it is sent.</summary>
    public ReadOnlySpan<byte> Bytes => System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_bytes);

    /// <summary>Adds a number.</summary>
    public Message Add(int field, long number)
    {
        _bytes.Add((byte)(field << 3));
        return AddVarint((ulong)number);
    }

    /// <summary>Adds ASCII text.</summary>
    public Message Add(int field, string text) => Add(field, Encoding.ASCII.GetBytes(text));

    /// <summary>Adds a message.</summary>
    public Message Add(int field, Message inner) => Add(field, inner.Bytes);

    /// <summary>Adds bytes.</summary>
    public Message Add(int field, ReadOnlySpan<byte> bytes)
    {
        _bytes.Add((byte)((field << 3) | 2));
        AddVarint((ulong)bytes.Length)._bytes.AddRange(bytes);
        return this;
    }

    /// <summary>The number in a field; 0 when it is missing.</summary>
    public long Number(int field)
    {
        for (var rest = Bytes; EtcdGrpc.NextField(ref rest) is var (tag, number); )
        {
            if (tag == field << 3)
            {
                return (long)number;
            }
        }

        return 0;
    }

    /// <summary>How often a field occurs.</summary>
    public int Count(int field)
    {
        var count = 0;
        for (var rest = Bytes; EtcdGrpc.NextField(ref rest) is var (tag, _); )
        {
            count += tag >> 3 == field ? 1 : 0;
        }

        return count;
    }

    /// <summary>The revision in the header, with which each of etcd's responses begins.</summary>
    public long Revision()
    {
        var rest = Bytes;
        var length = (int)(EtcdGrpc.NextField(ref rest)?.Number ?? 0);
        return new Message(Bytes[..^rest.Length][^length..]).Number(3);
    }

    private Message AddVarint(ulong number)
    {
        for (; number >= 0x80; number >>= 7)
        {
            _bytes.Add((byte)(number | 0x80));
        }

        _bytes.Add((byte)number);
        return this;
    }
}
