"""The parts that pictures are made of, beyond the rows, columns and cards of `grammar`; none knows of a lab."""
