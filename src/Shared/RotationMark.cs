namespace RaftCluster.Shared;

/// <summary>
/// The comment that <c>raftctl</c> puts into a node's file while it has both an old and a new token or CA. Nothing
/// else tells such a file from one that is meant to have several.
/// </summary>
internal static class RotationMark
{
    public const string OfToken = "# until 'raftctl token rotate' has ended";
    public const string OfAuthority = "# until 'raftctl cert rotate' has ended";
}
