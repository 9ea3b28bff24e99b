namespace RaftCluster.StateMachine;

public static class FieldLimits
{
    /// <summary>The maximum length of a table name, in bytes of UTF-8. The minimum is 1.</summary>
    public const int MaximumTableLength = 128;

    /// <summary>
    /// The maximum length in bytes of a lock's name, and of a key in entry formats without long keys. The minimum is 1.
    /// </summary>
    public const int MaximumKeyLength = 1024;

    /// <summary>
    /// The maximum length in bytes of a key in entry formats with long keys: 1.5 MiB, the size limit of an etcd
    /// request.
    /// </summary>
    public const int MaximumLongKeyLength = 3 << 19;

    /// <summary>The longest content type, in bytes of UTF-8.</summary>
    public const int MaximumContentTypeLength = byte.MaxValue;

    public const int MaximumRevisions = byte.MaxValue;

    /// <summary>The longest name of a column, in bytes of UTF-8.</summary>
    public const int MaximumColumnLength = 1024;

    /// <summary>
    /// The longest name of a lease's or a lock's owner that an entry can encode, in bytes of UTF-8. Requests have a
    /// lower limit.
    /// </summary>
    public const int MaximumOwnerLength = 1024;

    /// <summary>
    /// The maximum length of a range bound. The successor of the longest key is one byte longer than that key.
    /// </summary>
    internal const int MaximumBoundLength = MaximumLongKeyLength + 1;
}
