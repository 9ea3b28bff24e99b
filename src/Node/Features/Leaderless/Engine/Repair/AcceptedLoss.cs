using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Records that an operator has let a table without a leader continue without a node's disk (<c>--accept-loss</c>). If
/// that disk returns, its rows must not be merged into the table automatically. <see cref="Gossip"/> spreads these
/// records to all nodes.
/// </summary>
/// <param name="Id">A random number.</param>
/// <param name="Table">The table's id: the revision that created it.</param>
/// <param name="Node">The node whose disk is abandoned.</param>
/// <param name="Successor">
/// The id of the node's new disk, if it already had one then, which is not abandoned; 0 for none.
/// </param>
/// <param name="Layout">The version of the first layout without the disk; 0 for a table that all voters store.</param>
internal readonly record struct AcceptedLoss(long Id, long Table, string Node, ulong Successor, long Layout)
{
    public static AcceptedLoss Of(
        ReplicaEnvironment machine,
        long table,
        string node,
        ulong successor = 0,
        long layout = 0
    ) => new(machine.NextId(), table, node, successor, layout);

    /// <summary>The union of two lists, ordered by id; the first list itself if the second adds nothing.</summary>
    public static ImmutableArray<AcceptedLoss> Union(
        ImmutableArray<AcceptedLoss> one,
        ImmutableArray<AcceptedLoss> other
    ) => other.IsEmpty || other.All(one.Contains) ? one : [.. one.Union(other).OrderBy(loss => loss.Id)];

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
    public static ImmutableArray<AcceptedLoss> Read(ref SpanReader reader)
    {
        var losses = ImmutableArray.CreateBuilder<AcceptedLoss>();
        for (var left = reader.I64(); left > 0; left--)
        {
            losses.Add(new AcceptedLoss(reader.I64(), reader.I64(), reader.ShortText(), reader.U64(), reader.I64()));
        }

        return losses.DrainToImmutable();
    }
}
