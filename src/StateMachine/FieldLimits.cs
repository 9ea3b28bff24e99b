namespace RaftCluster.StateMachine;

/// <summary>How long the fields of an entry may be.</summary>
public static class FieldLimits
{
    /// <summary>The longest table name, in bytes of UTF-8; the shortest has one.</summary>
    public const int MaximumTableLength = 128;

    /// <summary>The longest key of the formats before, in bytes, and the longest name of a lock; the shortest has one.</summary>
    public const int MaximumKeyLength = 1024;

    /// <summary>The longest key, in bytes: as long as a request of an etcd client may be.</summary>
    public const int LongestKey = 3 << 19;

    /// <summary>The longest content type, in bytes of UTF-8.</summary>
    public const int MaximumContentTypeLength = byte.MaxValue;

    /// <summary>The most revisions one precondition may name.</summary>
    public const int MaximumRevisions = byte.MaxValue;

    /// <summary>The longest name of a column, in bytes of UTF-8.</summary>
    public const int MaximumColumnLength = 1024;

    /// <summary>The longest name of a lease's or a lock's owner, in bytes of UTF-8.</summary>
    public const int MaximumOwnerLength = 1024;

    /// <summary>The longest bound of a range: the first one behind the longest key.</summary>
    internal const int LongestBound = LongestKey + 1;
}
