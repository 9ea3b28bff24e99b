using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Leaderless;

/// <summary>An operator has let a table go on without a node's disk. That disk must give it no rows unasked.</summary>
/// <param name="Id">A random number.</param>
/// <param name="Table">The revision that made the table.</param>
/// <param name="Node">The node.</param>
/// <param name="Successor">The disk with which the node answered at that time, which is not given up; else 0.</param>
/// <param name="Layout">The version of the layout that goes on without it; 0 for a table of all voters.</param>
internal readonly record struct AcceptedLoss(long Id, long Table, string Node, ulong Successor, long Layout)
{
    /// <summary>Makes one.</summary>
    public static AcceptedLoss Of(CopyMachine machine, long table, string node, ulong successor = 0, long layout = 0) =>
        new(machine.NextId(), table, node, successor, layout);

    /// <summary>All of two lists, by id; the first list itself if the second adds nothing.</summary>
    public static ImmutableArray<AcceptedLoss> Join(
        ImmutableArray<AcceptedLoss> one, ImmutableArray<AcceptedLoss> other) =>
        other.IsEmpty || other.All(one.Contains) ? one : [.. one.Union(other).OrderBy(loss => loss.Id)];

    /// <summary>Writes a list, as docs/internals/formats/copies.md describes.</summary>
    public static void Write(BinaryWriter writer, ImmutableArray<AcceptedLoss> losses)
    {
        writer.Write((long)losses.Length);
        foreach (var loss in losses)
        {
            var name = Encoding.UTF8.GetBytes(loss.Node);
            writer.Write(loss.Id);
            writer.Write(loss.Table);
            writer.Write((byte)name.Length);
            writer.Write(name);
            writer.Write(loss.Successor);
            writer.Write(loss.Layout);
        }
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    /// <exception cref="InvalidDataException">The bytes end too early.</exception>
    public static ImmutableArray<AcceptedLoss> Read(ref FrameReader reader)
    {
        var losses = ImmutableArray.CreateBuilder<AcceptedLoss>();
        for (var left = reader.Int64(); left > 0; left--)
        {
            losses.Add(
                new AcceptedLoss(reader.Int64(), reader.Int64(), reader.Text(), reader.UInt64(), reader.Int64()));
        }

        return losses.DrainToImmutable();
    }
}
