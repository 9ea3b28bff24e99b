namespace RaftCluster.Node.Core.Tables;

/// <summary>A validation error in JSON that a caller sent.</summary>
/// <param name="Path">
/// The path of the invalid value: <c>age</c>, <c>address.street</c>, <c>tags[3]</c>; empty for the whole document.
/// </param>
/// <param name="Detail">What is wrong, in words that follow the path.</param>
internal sealed record ValidationError(
    string Path,
    string Detail,
    ValidationErrorKind Kind = ValidationErrorKind.Malformed
)
{
    /// <summary>The same error, with its path prefixed by that of the enclosing value.</summary>
    public ValidationError In(string outerPath) => this with { Path = JsonPaths.Join(outerPath, Path) };
}

internal enum ValidationErrorKind
{
    /// <summary>The value is invalid, or not allowed at this path.</summary>
    Malformed,

    /// <summary>The value is valid, but too long.</summary>
    TooLong,

    /// <summary>The value is valid, but this version does not support it.</summary>
    NotSupported,
}
