using System.Collections.Immutable;

namespace RaftCluster.Node.Api;

/// <summary>What a token may do: what the ones before it may, and more.</summary>
internal enum Right : byte
{
    /// <summary>What everybody may, without a token.</summary>
    None,

    /// <summary>Nothing but the tables that are shared with the site of the token's name.</summary>
    Site,

    /// <summary>See how nodes and cluster are.</summary>
    Monitor,

    /// <summary>Read rows, and follow their changes.</summary>
    Read,

    /// <summary>Write rows; leases and locks.</summary>
    Write,

    /// <summary>Everything.</summary>
    Admin,
}

/// <summary>How the rights are written.</summary>
internal static class Rights
{
    private static readonly ImmutableArray<Right> _rights = [Right.Monitor, Right.Read, Right.Write, Right.Admin, Right.Site];

    /// <summary>The words for the rights that a token can have.</summary>
    public static ImmutableArray<string> Words { get; } = ["monitor", "read", "write", "admin", "site"];

    /// <summary>A right's word.</summary>
    public static string Text(Right right) => Words[_rights.IndexOf(right)];

    /// <summary>The right of a word; null for any other.</summary>
    public static Right? Read(string? word) => Words.IndexOf(word!) is var at and >= 0 ? _rights[at] : null;
}
