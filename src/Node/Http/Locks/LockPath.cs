using System.Text;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Locks;

/// <summary>Parses the path of requests about a lock.</summary>
internal static class LockPath
{
    public const string Root = "/v1/locks/";

    /// <summary>Reads the lock's name: the percent-decoded tail of the path.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(Call call, out string name)
    {
        var bytes = PercentEncoding.Decode(call.Target.Path.AsSpan(Root.Length));
        var problem = Keys.Check("name", bytes, mayBeEmpty: false);
        name = problem is null ? Encoding.UTF8.GetString(bytes!) : "";
        return problem;
    }
}
