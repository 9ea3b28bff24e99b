namespace RaftCluster.StateMachine.Json;

/// <summary>The step of a <see cref="PathPatch"/> that can't be applied to a row, and why.</summary>
/// <param name="Step">Its position in the patch, from 0.</param>
/// <param name="Depth">The position in the path of the segment that does not match. Its parent is at fault.</param>
public sealed record PathMismatch(int Step, IReadOnlyList<PathSegment> Path, int Depth, MismatchCause Cause);

/// <summary>A field's name, or an array index if the name is null.</summary>
public readonly record struct PathSegment(string? Name, int Index);

/// <summary>Why a segment of a path does not match its parent. The numbers are stored in outcomes.</summary>
public enum MismatchCause : byte
{
    /// <summary>The segment is a name, and the parent is neither an object, null nor missing.</summary>
    NotAnObject = 1,

    /// <summary>The segment is an index, and the parent has another type.</summary>
    NotAnArray = 2,

    /// <summary>The segment is an index, and the parent is too short, null or missing.</summary>
    NoElement = 3,

    /// <summary>The parent is null or missing, and the step must not create it.</summary>
    NoParent = 4,

    /// <summary>The parent has the name in another letter case, and the step checks that.</summary>
    OtherCase = 5,
}
