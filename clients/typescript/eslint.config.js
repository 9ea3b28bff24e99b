import stylistic from '@stylistic/eslint-plugin'
import typescript from 'typescript-eslint'

export default [
  { ignores: ['dist', 'src/generated'] },
  stylistic.configs.customize({ braceStyle: '1tbs', quoteProps: 'as-needed' }),
  { rules: { '@stylistic/arrow-parens': ['error', 'as-needed'], '@stylistic/max-len': ['error', 120] } },
  ...typescript.configs.strictTypeChecked.map(config => ({ ...config, files: ['src/**/*.ts'] })),
  {
    files: ['src/**/*.ts'],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      'max-lines': ['error', 400],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/no-unused-vars': ['error', { ignoreRestSiblings: true }],
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true }],
    },
  },
]
