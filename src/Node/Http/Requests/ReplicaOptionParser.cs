using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>
/// Parses the options of tables without a leader. Any request may carry them, so that a route which has no use for them
/// can say so.
/// </summary>
internal static class ReplicaOptionParser
{
    /// <summary>Parses one option into <paramref name="options"/>.</summary>
    /// <returns>The validation error; null if it is valid.</returns>
    public static Problem? Set(ReplicaOptions options, RequestOption option, string name, string value)
    {
        switch (option)
        {
            case RequestOption.Resolve:
                options.Resolve = value;
                return null;
            case RequestOption.Sloppy:
                // A parameter without a value, as in ?sloppy, means true.
                options.Sloppy = value is "true" or "";
                return options.Sloppy == true || value == "false"
                    ? null
                    : Problem.Malformed(name, $"{name} must be 'true' or 'false', not '{value}'");
            default:
                // The remaining options are the quorums, W and R.
                var count = CountOf(value);
                if (option == RequestOption.W)
                {
                    options.W = count;
                }
                else
                {
                    options.R = count;
                }

                return count is null
                    ? Problem.Malformed(
                        name,
                        $"{name} must be a number of replicas (1 or more), 'majority' or 'all', not '{value}'"
                    )
                    : null;
        }
    }

    /// <summary>Parses a number of replicas; null if it is invalid. The words map to special values.</summary>
    public static int? CountOf(string value) =>
        value switch
        {
            "all" => LeaderlessSettings.All,
            "majority" or "quorum" => LeaderlessSettings.Majority,
            _ => (int?)Numbers.Read(value, 1, int.MaxValue),
        };
}
