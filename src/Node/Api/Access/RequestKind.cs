namespace RaftCluster.Node.Api;

/// <summary>
/// Which of a caller's limits can reject a request before its body is read. Unless a kind says otherwise,
/// <see cref="Limit.Requests"/> and <see cref="Limit.Open"/> can.
/// </summary>
internal enum RequestKind
{
    /// <summary>It neither sends nor reads rows.</summary>
    Plain,

    /// <summary><see cref="Limit.ReadBytes"/> applies too.</summary>
    Read,

    /// <summary><see cref="Limit.WriteBytes"/> applies too.</summary>
    Write,

    /// <summary>Only its body tells whether it reads or writes, so bytes are checked after it is parsed.</summary>
    Transaction,

    /// <summary>
    /// It renews or releases what the caller holds. It has a balance of its own, or a busy caller would
    /// lose its locks.
    /// </summary>
    Exempt,
}
