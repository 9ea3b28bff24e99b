using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Api;

/// <summary>Words the error for a patch whose path does not match the row, in any kind of table.</summary>
internal static class PatchRejections
{
    public static Problem Of(PathMismatch mismatch, string? field = null)
    {
        var segment = mismatch.Path[mismatch.Depth];
        var parent = mismatch.Depth == 0 ? "the row" : Format(mismatch.Path.Take(mismatch.Depth));
        var cause = mismatch.Cause switch
        {
            MismatchCause.NotAnObject => $"{parent} is not an object",
            MismatchCause.NotAnArray => $"{parent} is not an array",
            MismatchCause.NoElement => $"{parent} has no element {segment.Index}",
            MismatchCause.NoParent => $"{parent} is missing or null, and the step has requireParent",
            MismatchCause.OtherCase => $"{parent} has the field {Format([segment])} in another letter case",
            _ => throw Expect.Unhandled(mismatch.Cause),
        };
        return new Problem(
            ProblemCode.Conflict,
            $"step [{mismatch.Step}] of the patch can't change {Format(mismatch.Path)}: {cause}; nothing changed",
            field
        );
    }

    private static string Format(IEnumerable<PathSegment> path) =>
        path.Aggregate(
            "",
            static (outer, segment) =>
                segment.Name is { } name ? JsonPaths.Member(outer, name) : JsonPaths.Item(outer, segment.Index)
        );
}
