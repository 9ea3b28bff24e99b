using System.Collections.Immutable;

namespace RaftCluster.Node.Api;

/// <summary>What a token may do. Each right includes the ones before it.</summary>
internal enum Right : byte
{
    /// <summary>What anyone may do without a token.</summary>
    None,

    /// <summary>Only the tables that are shared with another site. The token has the name of that site.</summary>
    Site,

    /// <summary>Only list the members, and add and remove read replicas.</summary>
    Replica,

    /// <summary>See the state of the nodes and the cluster.</summary>
    Monitor,

    /// <summary>Read rows, and follow their changes.</summary>
    Read,

    /// <summary>Write rows; leases and locks.</summary>
    Write,

    /// <summary>Everything.</summary>
    Admin,
}

internal static class Rights
{
    /// <summary>The rights in the order of <see cref="Names"/>. <see cref="Right.None"/> has no name.</summary>
    private static readonly ImmutableArray<Right> _rights =
    [
        Right.Monitor,
        Right.Read,
        Right.Write,
        Right.Admin,
        Right.Site,
        Right.Replica,
    ];

    /// <summary>The names of the rights that a token can have.</summary>
    public static ImmutableArray<string> Names { get; } = ["monitor", "read", "write", "admin", "site", "replica"];

    /// <summary>Whether a right is for the nodes' own traffic, so that no user has it and no role extends it.</summary>
    public static bool IsForNodes(Right? right) => right is Right.Site or Right.Replica;

    public static string Text(Right right) => Names[_rights.IndexOf(right)];

    /// <summary>The right with the given name; null if there is none.</summary>
    public static Right? Read(string? word) => Names.IndexOf(word!) is var at and >= 0 ? _rights[at] : null;
}
